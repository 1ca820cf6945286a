"""All features together, compared with a dictionary for each moment.

``MODEL_SEEDS=100-199`` runs other seeds, and ``MODEL_ROUNDS=5`` makes each of them longer.
"""

import os

import pytest

from tests.features.model.mixed_features import MixedFeatures, model_server
from tests.support.runs.chance import rounds

FIRST_SEED, _, LAST_SEED = os.environ.get("MODEL_SEEDS", rounds("1", "1-2")).partition("-")
ROUNDS = int(os.environ.get("MODEL_ROUNDS", "1"))


@pytest.mark.parametrize("seed", range(int(FIRST_SEED), int(LAST_SEED or FIRST_SEED) + 1))
def test_mixed_features_agree_with_the_model_at_each_moment(tmp_path, seed):
    server = model_server(tmp_path)
    features = None
    try:
        features = MixedFeatures(server.start(), seed)
        for _ in range(ROUNDS):
            features.round()
        features.check_everything()
    except Exception as error:
        error.add_note(f"steps: {' '.join(features.done) if features else 'none'}")
        raise
    finally:
        server.kill()

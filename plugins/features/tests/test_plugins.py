"""Each feature passes the checks for all plugins."""

import pytest
from bleepstore.optional.parts import FEATURES
from bleepstore.testing.plugin_hygiene import PluginHygiene

pytestmark = pytest.mark.full


class TestPlugin(PluginHygiene):
    @pytest.fixture(autouse=True, params=[feature.name for feature in FEATURES])
    def feature(self, request):
        self.name = request.param

# Runs tests/e2e against AWS S3. tests/e2e/README.md describes the account and the secrets.
name: Tests against AWS

on:
  workflow_dispatch:
    inputs:
      tests:
        description: An expression for pytest's -k. Leave it empty to run all tests.
        type: string

permissions:
  contents: read

env:
  BLEEPSTORE_ENDPOINT: https://s3.us-east-1.amazonaws.com
  AWS_DEFAULT_REGION: us-east-1
  AWS_EC2_METADATA_DISABLED: "true"
  # All attempts of a run have the same prefix, so the job `remove` can be repeated alone.
  BLEEPSTORE_E2E_PREFIX: bleep-kit-${{ github.repository_id }}x${{ github.run_id }}
  PYTHONPATH: core/src:plugins/testing/src

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    environment: aws
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - run: python -m pip install -r tests/e2e/requirements.txt
      - name: Run the tests
        env:
          AWS_ACCESS_KEY_ID: ${{ secrets.AWS_ACCESS_KEY_ID }}
          AWS_SECRET_ACCESS_KEY: ${{ secrets.AWS_SECRET_ACCESS_KEY }}
          BLEEPSTORE_E2E_ALT_ACCESS_KEY: ${{ secrets.BLEEPSTORE_E2E_ALT_ACCESS_KEY }}
          BLEEPSTORE_E2E_ALT_SECRET_KEY: ${{ secrets.BLEEPSTORE_E2E_ALT_SECRET_KEY }}
          TESTS: ${{ inputs.tests }}
        run: |
          # Stop before the first bucket exists if a secret is missing, or the keys cannot list buckets.
          python -m tests.e2e.remove_buckets
          # Long tracebacks show the arguments of functions, which include the secret keys.
          exec python -m pytest tests/e2e -k "$TESTS" --tb=short -ra -W default \
            --deselect test_buckets.py::test_invalid_names_without_the_prefix_are_refused

  # A separate job also runs if the tests time out or lose their runner. With always(), it runs after a cancellation:
  # https://docs.github.com/en/actions/reference/workflow-cancellation-reference
  remove:
    needs: test
    if: always()
    runs-on: ubuntu-latest
    timeout-minutes: 30
    environment: aws
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - run: python -m pip install -r tests/e2e/requirements.txt
      - name: Remove the buckets of this run
        env:
          AWS_ACCESS_KEY_ID: ${{ secrets.AWS_ACCESS_KEY_ID }}
          AWS_SECRET_ACCESS_KEY: ${{ secrets.AWS_SECRET_ACCESS_KEY }}
          BLEEPSTORE_E2E_ALT_ACCESS_KEY: ${{ secrets.BLEEPSTORE_E2E_ALT_ACCESS_KEY }}
          BLEEPSTORE_E2E_ALT_SECRET_KEY: ${{ secrets.BLEEPSTORE_E2E_ALT_SECRET_KEY }}
        run: python -m tests.e2e.remove_buckets

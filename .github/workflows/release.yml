# Publishes a release on PyPI and as two container images. CONTRIBUTING.md has the steps ("Releases").
name: Release

on:
  workflow_dispatch:
    inputs:
      version:
        description: The version, which is also the name of the tag
        required: true
        type: string

permissions: {}

concurrency:
  group: release

jobs:
  build:
    runs-on: ubuntu-latest
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - name: Compare the version with the source, the tag and the recorded release
        id: version
        env:
          VERSION: ${{ inputs.version }}
          IMAGE: ${{ vars.IMAGE }}
        run: |
          fail() { echo "::error::$1"; exit 1; }
          grep -qxF "__version__ = \"$VERSION\"" core/src/bleepstore/__init__.py || fail "the source has another version"
          [ "$GITHUB_REF" = "refs/tags/$VERSION" ] || fail "start this workflow on the tag $VERSION"
          [ -f "tests/release/releases/$VERSION.tar.xz" ] || fail "tests/release/releases/record.py has not recorded this release"
          [ -n "$IMAGE" ] || fail "the repository variable IMAGE is missing"
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - run: make release-check PYTHON=python
        env:
          REPOSITORY_FILES: ${{ github.server_url }}/${{ github.repository }}/blob/${{ inputs.version }}
      - uses: actions/upload-artifact@v7
        with:
          name: distributions
          path: dist
          if-no-files-found: error

  # The runner has Docker, and its user may use it without root.
  containers:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: make test-containers PULL=1 PYTHON=python

  # PyPA's action is not used, because it uploads in alphabetical order and supports only one call in a job.
  # Twine gets its own token for trusted publishing. Signing: https://github.com/pypi/pypi-attestations
  python:
    needs: [build, containers]
    runs-on: ubuntu-latest
    environment: release
    permissions:
      contents: read
      id-token: write # for trusted publishing, and to sign the attestations
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: actions/download-artifact@v8
        with:
          name: distributions
          path: dist
      - run: python -m pip install --only-binary ":all:" -c constraints.txt twine pypi-attestations
      - run: python -m pypi_attestations sign dist/*
      - run: python packaging/upload.py --attestations dist

  # https://docs.github.com/en/actions/tutorials/publish-packages/publish-docker-images
  # https://docs.docker.com/build/ci/github-actions/attestations/
  # https://docs.docker.com/build/ci/github-actions/multi-platform/
  image:
    needs: [build, containers]
    runs-on: ubuntu-latest
    environment: release
    permissions:
      contents: read
      packages: write
      id-token: write # signs the attestation
      attestations: write
    env:
      IMAGE: ${{ vars.IMAGE }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - id: registry
        run: echo "host=${IMAGE%%/*}" >> "$GITHUB_OUTPUT"
      - uses: docker/login-action@v4
        with:
          registry: ${{ steps.registry.outputs.host }}
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - uses: docker/setup-qemu-action@v4
      - uses: docker/setup-buildx-action@v4
      - id: push
        uses: docker/build-push-action@v7
        with:
          context: .
          build-args: EXTRAS=azure,gcp,raft,select
          platforms: linux/amd64,linux/arm64
          push: true
          provenance: mode=max
          sbom: true
          tags: |
            ${{ env.IMAGE }}:${{ inputs.version }}
            ${{ !contains(inputs.version, 'rc') && format('{0}:latest', env.IMAGE) || '' }}
          labels: org.opencontainers.image.source=${{ github.server_url }}/${{ github.repository }}
      - uses: actions/attest@v4
        with:
          subject-name: ${{ env.IMAGE }}
          subject-digest: ${{ steps.push.outputs.digest }}
          push-to-registry: true
          create-storage-record: false # it would need an organization, and a further permission
      # The replacement for MinIO's image. The builder still has the layers that both share.
      - id: push-minio
        uses: docker/build-push-action@v7
        with:
          context: .
          target: minio
          build-args: EXTRAS=azure,gcp,raft,select
          platforms: linux/amd64,linux/arm64
          push: true
          provenance: mode=max
          sbom: true
          tags: |
            ${{ env.IMAGE }}:${{ inputs.version }}-minio
            ${{ !contains(inputs.version, 'rc') && format('{0}:minio', env.IMAGE) || '' }}
          labels: org.opencontainers.image.source=${{ github.server_url }}/${{ github.repository }}
      - uses: actions/attest@v4
        with:
          subject-name: ${{ env.IMAGE }}
          subject-digest: ${{ steps.push-minio.outputs.digest }}
          push-to-registry: true
          create-storage-record: false # it would need an organization, and a further permission

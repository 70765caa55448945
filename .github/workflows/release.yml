# A tag such as v0.9.0 becomes a release. `npm run release` has the logic, and docs/internals/releasing.md the steps before it.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml
    with:
      # Add "ubuntu" once it has passed on main.
      systems: '["debian"]'

  # Each image is built on its own architecture, because an emulator takes too long to compile etcd.
  build:
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: packaging/etcd/go.mod
          cache: false
      - run: sudo apt-get update && sudo apt-get install --yes rpm
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: npm ci
      - run: npm run release -- --tag "$GITHUB_REF_NAME" --arch ${{ matrix.arch }} --part packages --part image
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.arch }}
          path: dist/assets/${{ github.ref_name }}/heddle*
          if-no-files-found: error

  publish:
    needs: [test, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: npm ci
      - uses: actions/download-artifact@v7
        with:
          path: dist/assets/${{ github.ref_name }}
          merge-multiple: true
      - run: sudo apt-get update && sudo apt-get install --yes rpm
      - name: Sign, push and publish
        run: |
          [ -z "$SIGNING_KEY" ] || gpg --batch --import <<<"$SIGNING_KEY"
          key=$(gpg --list-secret-keys --with-colons | awk -F: '$1 == "fpr" { print $10; exit }')
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          npm run release -- --tag "$GITHUB_REF_NAME" --part tarball --part chart --sign="$key" --image "ghcr.io/$GITHUB_REPOSITORY" --publish
        env:
          GH_TOKEN: ${{ github.token }}
          SIGNING_KEY: ${{ secrets.RPM_SIGNING_KEY }}

  manual:
    needs: publish
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: read
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: pages
        uses: actions/configure-pages@v6
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: npm ci
      - run: npm run site -- --base "$BASE" --source "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
        env:
          BASE: ${{ steps.pages.outputs.base_path }}
      - uses: actions/upload-pages-artifact@v5
        with:
          path: dist/site
      - id: deployment
        uses: actions/deploy-pages@v5

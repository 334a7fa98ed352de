name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v5.0.0
      - id: list
        run: echo "parts=$(.ci/nightly | jq -Rnc '[inputs | split(" ")[0]]')" >>"$GITHUB_OUTPUT"

  # Each part has a machine to itself.
  part:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    uses: ./.github/workflows/ci.yml
    with:
      part: ${{ matrix.part }}

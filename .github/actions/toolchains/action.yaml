name: toolchains
description: Install Go, and the runtimes of the third-party clients and the web console.
runs:
  using: composite
  steps:
    - uses: actions/setup-go@v5
      with:
        go-version-file: go.mod
    - uses: actions/setup-java@v4
      with:
        distribution: temurin
        java-version: "17"
    - uses: actions/setup-node@v4
      with:
        node-version: "20"
    - uses: actions/setup-python@v5
      with:
        python-version: "3.11"
    - uses: mamba-org/setup-micromamba@v2 # installs MinIO for the tests of tiered storage
    - name: Use the runner's Chrome for the console tests
      shell: bash
      run: |
        echo "CHROMIUM=$(command -v google-chrome)" >> "$GITHUB_ENV"
        sudo git config --system --add safe.directory '*'

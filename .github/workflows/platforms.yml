name: Image, macOS and Windows
on:
  workflow_call:
  workflow_dispatch:
permissions:
  contents: read
defaults:
  run:
    shell: bash
jobs:
  image:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: |
          version=$(jq -r .version package.json)
          docker build -f deploy/docker/Dockerfile -t "ringledger:$version" .
          docker run --rm "ringledger:$version" ringledger dev --topic orders --stop-on-eof
          docker save "ringledger:$version" | gzip > "ringledger-image-$version.tgz"
      - if: github.ref_type == 'tag'
        uses: actions/upload-artifact@v6
        with:
          name: image
          path: ringledger-image-*.tgz
  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: npm run pack:all
      - uses: actions/upload-artifact@v6
        with:
          name: packages
          path: tmp/packages/*.tgz
          retention-days: 7
  installed:
    needs: packages
    strategy:
      fail-fast: false
      matrix:
        system: [windows-2025, macos-15]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with:
          path: clone
          sparse-checkout: test/pack
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/download-artifact@v7
        with:
          name: packages
      - name: Install into an empty project
        run: |
          echo '{"private":true}' > package.json
          npm install ./ringledger-[0-9]*.tgz
          cp clone/test/pack/library.mjs clone/test/pack/installed.mjs .
      - run: node library.mjs 11000
      - run: node installed.mjs 12000
      - name: Quick start
        run: |
          npx ringledger start
          npx mqadmin sendMessage -n 127.0.0.1:9876 -t TopicTest -p hello
          npx ringledger kill leader
          # Only a new leader accepts this. The job's timeout ends the wait.
          until npx mqadmin sendMessage -n 127.0.0.1:9876 -t TopicTest -p again; do sleep 1; done
          npx ringledger stop
          npx ringledger start
          npx mqadmin consumeMessage -n 127.0.0.1:9876 -t TopicTest | grep hello
          npx ringledger clean
  macos-clone:
    runs-on: macos-15
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: |
          ./fast-try.sh start
          bin/mqadmin sendMessage -n 127.0.0.1:9876 -t TopicTest -p hello
          bin/mqadmin consumeMessage -n 127.0.0.1:9876 -t TopicTest | grep hello
          ./fast-try.sh clean

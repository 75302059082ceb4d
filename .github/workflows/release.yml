name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  test:
    uses: ./.github/workflows/suites.yml
  macos:
    runs-on: macos-15
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - name: Quick start
        run: |
          ./fast-try.sh start
          bin/mqadmin sendMessage -n 127.0.0.1:9876 -t TopicTest -p hello
          ./fast-try.sh kill leader
          # Only a new leader accepts this. The job's timeout ends the wait.
          until bin/mqadmin sendMessage -n 127.0.0.1:9876 -t TopicTest -p 'still here'; do sleep 1; done
          bin/mqadmin consumeMessage -n 127.0.0.1:9876 -t TopicTest | grep hello
          ./fast-try.sh clean
          bin/ringledger dev --topic orders --stop-on-eof < /dev/null
  release:
    needs: [test, macos]
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - name: The tag is the package's version
        run: test "$GITHUB_REF_NAME" = "v$(node -p "require('./package.json').version")"
      - name: Packages
        run: npm run pack:all
      - name: Image
        run: |
          version=${GITHUB_REF_NAME#v}
          docker build -f deploy/docker/Dockerfile -t "ringledger:$version" .
          docker run --rm "ringledger:$version" ringledger dev --topic orders --stop-on-eof
          docker save -o tmp/image.tar "ringledger:$version"
          gzip < tmp/image.tar > "tmp/packages/ringledger-image-$version.tgz"
      - uses: azure/setup-helm@v4
      # Helm's own file name is that of the package.
      - name: Chart
        run: |
          version=${GITHUB_REF_NAME#v}
          helm package deploy/helm --destination tmp/chart
          mv "tmp/chart/ringledger-$version.tgz" "tmp/packages/ringledger-chart-$version.tgz"
      - name: Site
        run: |
          npm run site
          tar -czf "tmp/packages/ringledger-manual-${GITHUB_REF_NAME#v}.tgz" -C tmp/site .
      - working-directory: tmp/packages
        run: |
          sha256sum -- *.tgz > SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes 'See CHANGELOG.md.' ./*.tgz SHA256SUMS
        env:
          GH_TOKEN: ${{ github.token }}

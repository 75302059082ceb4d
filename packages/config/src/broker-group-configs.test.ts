import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { loadBrokerGroupConfigs } from './broker-group-configs.ts'
import { systemEnvironment } from './environment.ts'

/** Writes a file for each text, and returns their paths. */
function files(context: TestContext, texts: Readonly<Record<string, string>>): string[] {
  const directory = mkdtempSync(join(tmpdir(), 'groups-'))
  context.after(() => rmSync(directory, { recursive: true }))
  return Object.entries(texts).map(([name, text]) => {
    const path = join(directory, name)
    writeFileSync(path, text.replaceAll('DIR', directory))
    return path
  })
}

const A = 'brokerName=a\nlistenPort=10911\nstorePathRootDir=DIR/a\n'
const B =
  'brokerName=b\nlistenPort=10921\nstorePathRootDir=DIR/b\ndLegerPeers=n0-127.0.0.1:40921\ndLegerSelfId=n0\n'

test('each file is a group; settings of the command line count for all', (context) => {
  const given = { namesrvAddr: 'ns:9876', allowAnonymous: 'true' }
  const configs = loadBrokerGroupConfigs(files(context, { a: A, b: B }), given)
  const groups = configs.map(({ settings }) => [settings.brokerName, settings.nameServers])
  assert.deepEqual(groups, [
    ['a', ['ns:9876']],
    ['b', ['ns:9876']],
  ])
})

test('the broker groups of a process share the default read cache and network threads', (context) => {
  const host = { ...systemEnvironment(), cores: 16, memoryBytes: 2 ** 33 }
  const shares = (texts) =>
    loadBrokerGroupConfigs(files(context, texts), {}, host).map(({ settings }) => [
      settings.readCacheSizeBytes / 2 ** 20,
      settings.networkThreads,
    ])
  assert.deepEqual(shares({ a: A }), [[1_024, 8]])
  assert.deepEqual(shares({ a: A, b: `${B}readCacheSizeBytes=${2 ** 31}` }), [
    [512, 4],
    [2_048, 4],
  ])
})

test('the file of a RocketMQ container names the files of its groups', (context) => {
  const [first, second] = files(context, { a: A, b: `${B}namesrvAddr=own:9876\n` })
  const text = `listenPort=10811\nnamesrvAddr=ns:9876\nbrokerConfigPaths=${first}:${second}\n`
  const configs = loadBrokerGroupConfigs(files(context, { container: text }), {
    allowAnonymous: 'true',
  })
  assert.deepEqual(
    configs.map(({ settings }) => [settings.listenPort, settings.nameServers]),
    [
      [10911, ['ns:9876']],
      [10921, ['own:9876']],
    ],
  )
  assert.match(configs[0]!.warnings.join(), /container:1: listenPort has no effect here/)
})

test('paths on the command line are groups, too', (context) => {
  const [first, second] = files(context, { a: A, b: B })
  const configs = loadBrokerGroupConfigs([], { brokerConfigPaths: `${first}:${second}` })
  assert.equal(configs.length, 2)
})

const clashes: Readonly<Record<string, [change: string, said: RegExp]>> = {
  'the same name': ['brokerName=a', /b: brokerName=a is taken by .*\/a: brokerName=a$/],
  'the same port': ['listenPort=10911', /b: listenPort=10911 is taken by .*\/a: listenPort=10911$/],
  'the second port of the other one': [
    'listenPort=10909',
    /b: listenPort=10909 is taken by .*\/a: port 10909, the VIP port of listenPort=10911,$/,
  ],
  'the same directory': [
    'storePathRootDir=DIR/a',
    /b: storePathRootDir=.*\/a is taken by .*\/a: storePathRootDir=/,
  ],
  'the port of the other one for members': [
    'dLegerPeers=n0-127.0.0.1:10911',
    /b: dLegerPeers with port 10911 is taken by .*\/a: listenPort=10911$/,
  ],
}
for (const [name, [change, said]] of Object.entries(clashes)) {
  test(`two groups cannot have ${name}`, (context) => {
    const paths = files(context, { a: A, b: `${B}${change}\n` })
    assert.throws(() => loadBrokerGroupConfigs(paths), { code: 'BAD_CONFIG', message: said })
  })
}

test('one port at two addresses is no clash', (context) => {
  const here = `${A}bindAddress=127.0.0.1\n`
  const there = `${B}listenPort=10911\nbindAddress=127.0.0.2\n`
  assert.equal(loadBrokerGroupConfigs(files(context, { here, there })).length, 2)
})

test('a file that is given twice is named', (context) => {
  const [path] = files(context, { a: A })
  assert.throws(
    () => loadBrokerGroupConfigs([path!, path!]),
    /is given twice; each broker group needs its own file/,
  )
})

test('groups of one process prefer leaders on different machines', (context) => {
  const paths = files(
    context,
    Object.fromEntries(
      ['broker-a', 'broker-b', 'broker-c'].map((name, at) => [
        name,
        `brokerName=${name}\nlistenPort=${10911 + 10 * at}\nstorePathRootDir=DIR/${name}\nallowAnonymous=true\ndLegerSelfId=n0\ndLegerPeers=n0-a:${40911 + at};n1-b:${40911 + at};n2-c:${40911 + at}\n`,
      ]),
    ),
  )
  const preferred = (given: string[]) =>
    loadBrokerGroupConfigs(given).map(({ settings }) => settings.preferredLeaderIds[0])
  assert.deepEqual(preferred(paths), ['n1', 'n2', 'n0'])
  assert.deepEqual(preferred(paths.slice(0, 1)), [undefined])
})

import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { LedgerError } from '@ringledger/base'
import { loadBrokerConfig } from '../../../config/src/broker-config.ts'
import { loadBrokerGroupConfigs } from '../../../config/src/broker-group-configs.ts'
import { loadNameServerConfig } from '../../../config/src/name-server-config.ts'
import { writeConfigFiles } from './config-files.ts'
import { layoutOf, MAX_BASE_PORT, readClusterOptions } from './layout.ts'
import { removeData } from './stop.ts'

function scratch(context: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), 'quick-start-'))
  context.after(() => rmSync(directory, { recursive: true, force: true }))
  return join(directory, 'cluster')
}

const command = (action: string): string => `quick-start ${action}`

test("the ports are those of RocketMQ's quick start, or near the base port", () => {
  const ports = (basePort: number, together: boolean) => {
    const { nameServer, brokers } = layoutOf('/x', { basePort, together, nodes: 3 })
    return [nameServer.port, ...brokers.flatMap(({ port, peerPort }) => [port, peerPort])]
  }
  assert.deepEqual(ports(9876, false), [9876, 30911, 40911, 30921, 40912, 30931, 40913])
  assert.deepEqual(ports(9976, false), [9976, 31011, 41011, 31021, 41012, 31031, 41013])
  assert.deepEqual(ports(22_000, true), [22000, 22010, 22015, 22020, 22025, 22030, 22035])
  assert.ok(ports(MAX_BASE_PORT, true).every((port) => port !== undefined && port <= 65_535))
})

test('the servers accept the written files without a warning', (context) => {
  for (const nodes of [1, 3]) {
    const layout = layoutOf(scratch(context), { basePort: 9876, together: false, nodes })
    writeConfigFiles(layout, command)
    const { options, warnings } = loadNameServerConfig(layout.nameServer.configPath)
    assert.deepEqual([options.listenPort, warnings], [9876, []])
    for (const { configPath, id, port } of layout.brokers) {
      const { settings, warnings } = loadBrokerConfig(configPath)
      assert.deepEqual(warnings, [])
      assert.deepEqual(
        [settings.dLegerSelfId, settings.listenPort, settings.peers.length],
        [id, port, nodes],
      )
    }
  }
})

test('the relay gets the ports of the group addresses, and no replica needs them', (context) => {
  for (const together of [true, false]) {
    const choices = { basePort: 12_000, together, nodes: 3, groups: 3, relay: true } as const
    const layout = layoutOf(scratch(context), choices)
    writeConfigFiles(layout, command)
    assert.deepEqual(readClusterOptions(layout.directory), choices)
    const replicas = layout.brokers.flatMap(({ nodes }) =>
      loadBrokerGroupConfigs(nodes.map(({ configPath }) => configPath)),
    )
    const ports = layout.brokers[0]?.nodes.map(({ groupPort }) => groupPort) ?? []
    for (const { settings, warnings } of replicas) {
      const { brokerName, groupAddress, groupListenPort, listenPort } = settings
      assert.deepEqual(warnings, [])
      assert.ok(
        layout.relayProcess?.args.join(' ').includes(`-b ${brokerName} --listen ${groupAddress}`),
      )
      ports.push(groupListenPort, listenPort)
    }
    const peerPorts = layout.brokers.flatMap(({ nodes }) => nodes.map(({ peerPort }) => peerPort))
    const all = [...ports.flatMap((port) => [port, port - 2]), ...peerPorts]
    assert.equal(new Set(all).size, all.length)
    removeData(layout)
    assert.equal(existsSync(layout.directory), false)
  }
})

test('every broker has a node of each group, and one process can run them', (context) => {
  const choices = { basePort: 12_000, together: true, nodes: 3, groups: 3 }
  const layout = layoutOf(scratch(context), choices)
  writeConfigFiles(layout, command)
  assert.deepEqual(readClusterOptions(layout.directory), choices)
  for (const { id, nodes } of layout.brokers) {
    const configs = loadBrokerGroupConfigs(nodes.map(({ configPath }) => configPath))
    assert.deepEqual(
      configs.map(({ settings, warnings }) => [
        settings.brokerName,
        settings.dLegerSelfId,
        settings.preferredLeaderIds[0],
        warnings.length,
      ]),
      [
        ['RaftNode00', id, 'n0', 0],
        ['RaftNode01', id, 'n1', 0],
        ['RaftNode02', id, 'n2', 0],
      ],
    )
  }
})

test('the directory keeps the options of its cluster, and edited files are not overwritten', (context) => {
  const directory = scratch(context)
  assert.equal(readClusterOptions(directory), undefined)
  const layout = layoutOf(directory, { basePort: 12_000, together: true, nodes: 1 })
  writeConfigFiles(layout, command)
  const path = layout.brokers[0]!.configPath
  writeFileSync(path, 'listenPort=1\n')
  writeConfigFiles(layout, command)
  assert.deepEqual(readClusterOptions(directory), { basePort: 12_000, together: true, nodes: 1 })
  assert.equal(loadBrokerConfig(path).settings.listenPort, 1)
})

test('a directory of an earlier version keeps its ports', (context) => {
  const directory = scratch(context)
  const layout = layoutOf(directory, { basePort: 12_000, together: true, nodes: 3 })
  writeConfigFiles(layout, command)
  writeFileSync(join(directory, 'cluster.json'), '{"basePort":12000,"nodes":3}\n')
  assert.deepEqual(readClusterOptions(directory), { basePort: 12_000, together: false, nodes: 3 })
})

test('a corrupt marker file is an error', (context) => {
  const directory = scratch(context)
  writeConfigFiles(layoutOf(directory, { basePort: 12_000, together: true, nodes: 1 }), command)
  writeFileSync(join(directory, 'cluster.json'), '{"basePort":')
  assert.throws(() => readClusterOptions(directory), LedgerError)
})

test('clean deletes only files that the quick start created', (context) => {
  const directory = scratch(context)
  const layout = layoutOf(directory, { basePort: 12_000, together: true, nodes: 3 })
  writeConfigFiles(layout, command)
  writeFileSync(join(directory, 'notes.txt'), 'mine')
  removeData(layout)
  assert.equal(readClusterOptions(directory), undefined)
  writeConfigFiles(layout, command)
  rmSync(join(directory, 'notes.txt'))
  removeData(layout)
  assert.throws(() => writeFileSync(join(directory, 'x'), ''), /ENOENT/)
})

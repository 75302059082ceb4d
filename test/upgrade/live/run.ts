/**
 * Measures live migrations: `node test/upgrade/live/run.ts --help`. Exits with 1 if a run misses a
 * bar: nothing lost or reordered, and without a kill no failed send and a pause of at most 1 s.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { assertOutlivesLegacyLog, assertRollsBack } from './aftermath.ts'
import { type Kill, PHASES, Scene, type SceneOptions, VICTIMS } from './scene.ts'
import type { KindResult } from './tally.ts'

const HELP = `node test/upgrade/live/run.ts [options]
  --source KIND      master-slave (default), controller, dledger, or fake (needs no Java)
  --version V        5.5.0 (default) or 4.9.4, of the brokers and of the Java client
  --slaves N         default: 1, and 2 in DLedger mode
  --mb N             size of the commit log in MiB (default: 2048)
  --file-mb N        size of its files (default: 1024)
  --rate N           of the copy, in MiB/s (default: that of the command)
  --runs N           default: 1
  --refresh-ms N     shortens the Java clients' route refresh, and the command's wait to match
  --go               also runs Go clients, which always refresh every 30 s
  --proxy            also runs gRPC clients behind Apache's proxy (5.5.0, without --users)
  --transfer         moves Apache's DLedger leadership during the copy
  --patient          for a busy machine: long timeouts for elections, sends and the hold
  --users            with authentication and ACLs (5.5.0)
  --expired          Apache's retention has deleted the first file
  --neighbor         a second broker group serves some of the same topics
  --afterwards WHAT  failover: under load, and again after retention; rollback: to Apache's broker
  --own-name-server  RingLedger's instead of Apache's 5.5.0
  --kill V:PHASE,…   one run for each, or "all". V: ${VICTIMS.join(', ')}
                     PHASE: ${PHASES.join(', ')}
  --keep DIR         copies the stores and logs of each run into this directory
  --logs             prints the replicas' logs`
const MAX_PAUSE_MS = 1_000
const MEBIBYTE = 1024 * 1024

const text = { type: 'string' } as const
const flag = { type: 'boolean' } as const
const { values } = parseArgs({
  options: {
    ...{ source: text, version: text, slaves: text, mb: text, 'file-mb': text, rate: text },
    ...{
      runs: text,
      'refresh-ms': text,
      kill: text,
      afterwards: text,
      keep: text,
      go: flag,
      users: flag,
      help: flag,
      logs: flag,
    },
    ...{ 'own-name-server': flag, expired: flag, neighbor: flag },
    ...{ proxy: flag, transfer: flag, patient: flag },
  },
})

const shared = mkdtempSync(join(tmpdir(), 'live-runs-'))
process.once('exit', () => rmSync(shared, { recursive: true, force: true }))

function choice<Word extends string>(given: string | undefined, words: readonly Word[]): Word {
  const word = words.find((one) => one === (given ?? words[0]))
  if (word === undefined) throw new Error(`${given} is none of ${words.join(', ')}`)
  return word
}

function killsOf(given: string | undefined): (Kill | undefined)[] {
  if (given === undefined) return [undefined]
  if (given === 'all')
    return VICTIMS.flatMap((victim) => PHASES.map((phase) => ({ victim, phase })))
  return given.split(',').map((one) => {
    const [victim, phase] = one.split(':')
    return { victim: choice(victim, VICTIMS), phase: choice(phase, PHASES) }
  })
}

function sceneOptions(): SceneOptions {
  const source = choice(values.source, ['master-slave', 'controller', 'dledger', 'fake'])
  if (values.transfer && source !== 'dledger') throw new Error('--transfer needs --source dledger')
  const beganMs = performance.now()
  return {
    source,
    version: choice(values.version, ['5.5.0', '4.9.4']),
    slaves: Number(values.slaves ?? (source === 'dledger' ? 2 : 1)),
    logBytes: Number(values.mb ?? 2_048) * MEBIBYTE,
    fileBytes: Number(values['file-mb'] ?? 1_024) * MEBIBYTE,
    ...(values.rate !== undefined && { rate: Number(values.rate) }),
    ...(values['refresh-ms'] !== undefined && { refreshMs: Number(values['refresh-ms']) }),
    ...{ hasGo: values.go === true, hasUsers: values.users === true },
    ...{ hasProxy: values.proxy === true, isPatient: values.patient === true },
    ...{ hasExpired: values.expired === true, hasNeighbor: values.neighbor === true },
    // A store of controller mode belongs to the state of its controller.
    filledStore: source === 'controller' || values.expired ? undefined : join(shared, 'store'),
    keepIn: values.keep,
    // Each flush compares 38 MB of the timer wheel, byte by byte.
    ...(values.patient && { oldSettings: { timerFlushIntervalMs: '15000' } }),
    hasApacheNameServer: source !== 'fake' && values['own-name-server'] !== true,
    say: (line) =>
      console.log(`${((performance.now() - beganMs) / 1_000).toFixed(1).padStart(6)} s  ${line}`),
  }
}

async function runOnce(kill: Kill | undefined): Promise<Record<string, unknown>> {
  const afterwards = choice(values.afterwards, ['nothing', 'failover', 'rollback'])
  const hasFaults = kill !== undefined || afterwards === 'failover' || values.transfer === true
  return await Scene.play(sceneOptions(), async (scene) => {
    const [outcomes] = await Promise.all([
      scene.migrateFully(kill),
      values.transfer && scene.transferDuringCopy(),
    ])
    if (afterwards === 'failover') await scene.failOver()
    const kinds = await scene.finish()
    if (values.logs) console.log(scene.cluster.logs())
    console.table(kinds.map(({ error, ...counts }) => counts))
    for (const { kind, error } of kinds) if (error !== '') console.log(`${kind}: ${error}`)
    for (const line of scene.tally.losses()) console.log(line)
    if (afterwards === 'failover') await assertOutlivesLegacyLog(scene)
    if (afterwards === 'rollback') await assertRollsBack(scene)
    const sum = (name: keyof KindResult): number =>
      kinds.reduce((total, one) => total + Number(one[name]), 0)
    const pauseMs = Math.max(...kinds.map(({ longestSendMs }) => longestSendMs))
    // A one-way message is not acknowledged, so a kill may lose it.
    const mayBeLost = kinds.filter(({ kind }) => hasFaults && kind.endsWith('oneway'))
    const oneWays = mayBeLost.reduce((total, { lost }) => total + lost, 0)
    const isKept = sum('lost') === oneWays && sum('reordered') === 0
    return {
      kill: kill === undefined ? '' : `${kill.victim}:${scene.killedIn}`,
      commands: outcomes.length,
      heldMs: Number(/held for (\d+) ms\./.exec(outcomes.at(-1)?.output ?? '')?.[1]),
      ...{
        pauseMs,
        acknowledged: sum('acknowledged'),
        failed: sum('failed'),
        lost: sum('lost') - oneWays,
      },
      ...{ duplicated: sum('duplicated'), reordered: sum('reordered') },
      passed: isKept && (hasFaults || (sum('failed') === 0 && pauseMs <= MAX_PAUSE_MS)),
    }
  })
}

if (values.help) console.log(HELP)
else {
  const rows: Record<string, unknown>[] = []
  for (const kill of killsOf(values.kill)) {
    for (let run = 0; run < Number(values.runs ?? 1); run++) {
      rows.push(
        await runOnce(kill).catch((error: Error) => ({ passed: false, error: error.message })),
      )
      console.log(JSON.stringify(rows.at(-1)))
    }
  }
  console.log(
    'pauseMs is the longest send of any client; heldMs is how long the relay held requests',
  )
  console.table(rows)
  process.exitCode = rows.every(({ passed }) => passed) ? 0 : 1
}

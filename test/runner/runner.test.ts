import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { test } from 'node:test'
import { ROOT, runCommand } from '../support/run-command.ts'
import { recordedCosts } from './costs.ts'
import { allTestFiles } from './files.ts'
import { JobRunner } from './job-runner.ts'
import { failedNamesOf, jobsOf } from './jobs.ts'
import { planOf } from './plan.ts'
import { runQueue } from './queue.ts'
import { filesOf, GATE, requiredBy, SUITES, suiteOf } from './suites.ts'

const namesOf = (some) => some.map(({ name }) => name)
const selectedBy = (...args) =>
  planOf(args).stages.flatMap(({ files, programs }) => [...files, ...programs])

test('all suites together run every test file once, and the gate includes npm test', () => {
  const { stages } = planOf(['--all'])
  assert.equal(stages[0].name, 'gate')
  assert.deepEqual(stages.flatMap(({ files }) => files).sort(), allTestFiles().sort())
  const [quick] = planOf([]).stages
  const inGate = new Set([...stages[0].files, ...stages[0].programs])
  assert.deepEqual(
    [...quick.files, ...quick.programs].filter((name) => !inGate.has(name)),
    [],
  )
})

test('the fixed set and the release stage share nothing, and omit nothing', () => {
  const both = [...selectedBy('--suite', 'fixed'), ...selectedBy('--suite', 'release')]
  const programs = SUITES.flatMap((suite) => suite.programs)
  assert.deepEqual(both.sort(), [...new Set([...allTestFiles(), ...programs])].sort())
})

test('the fixed set has the gate and all planted bugs, and compares with no commit', () => {
  const { stages } = planOf(['--suite', 'fixed', '--since', 'no-such-commit'])
  assert.deepEqual(namesOf(stages), ['gate', 'upgrade', 'clients', 'faults', 'gray', 'mutants'])
  assert.doesNotMatch(selectedBy('--suite', 'release').join('\n'), /mutat|bugs/)
})

test('single jobs can be repeated as their suite runs them', () => {
  const [file, other] = ['test/chaos/outage.test.ts', 'test/chaos/members.test.ts']
  const program = 'node test/sim/commands/run.ts'
  assert.deepEqual(selectedBy('--only', 'chaos/outage', '--only', program), [file, program])
  assert.ok(planOf(['--only', file]).hasSuites)
  assert.throws(() => planOf(['--suite', 'gate', '--only', file]), /no file or program matches/)
  const job = { names: [file, other] }
  assert.deepEqual(failedNamesOf(job, [`${other}:3 a`, `${other}:9 b`]), [other])
  assert.deepEqual(failedNamesOf(job, [`${file} and 1 more: ended with 1`]), [file, other])
})

test('the files and paths that the suites name exist', () => {
  const paths = SUITES.flatMap(({ files, paths, except = [] }) => [...files, ...paths, ...except])
  assert.deepEqual(
    paths.filter((path) => !existsSync(join(ROOT, path))),
    [],
  )
})

test('the workflows run every suite, nightly and for a release', () => {
  const workflow = readFileSync(join(ROOT, '.github/workflows/suites.yml'), 'utf8')
  assert.deepEqual(workflow.match(/(?<=^ {10}- ).*/gm), namesOf(SUITES))
  for (const name of ['nightly', 'release']) {
    assert.match(readFileSync(join(ROOT, `.github/workflows/${name}.yml`), 'utf8'), /suites\.yml/)
  }
})

test('the image has the major version of Node.js that the package requires', () => {
  const dockerfile = readFileSync(join(ROOT, 'deploy/docker/Dockerfile'), 'utf8')
  const bases = new Set(dockerfile.match(/(?<=^FROM )\S+/gm))
  const { engines } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'))
  const majors = [...bases].map((base) => /^node:(\d+)\.\d+\.\d+-slim$/.exec(base)?.[1])
  assert.deepEqual(majors, [/\d+/.exec(engines.node)[0]])
})

test('a change requires the suites of its paths, and a changed test file only its own', () => {
  assert.deepEqual(namesOf(requiredBy(['README.md', 'binary.txt'])), [])
  assert.deepEqual(namesOf(requiredBy(['packages/migration/src/start.ts'])), [
    'upgrade',
    'long',
    'apache',
  ])
  assert.deepEqual(namesOf(requiredBy(['bin/run', 'packages/io/package.json'])), [
    'faults',
    'gray',
    'install',
  ])
  assert.deepEqual(namesOf(requiredBy(['test/console/console.test.ts'])), ['clients'])
  assert.deepEqual(namesOf(requiredBy(['packages/io/src/store/recovery.test.ts'])), [])
  assert.equal(suiteOf('test/new-folder/new.test.ts'), GATE)
})

test('a new request code with its command requires about 25 minutes of CPU time beside the gate', () => {
  const changed = [
    'docs/reference/mqadmin.md',
    'docs/reference/requests.md',
    'packages/broker/src/service/access/access-gate.test.ts',
    'packages/broker/src/service/access/needs.ts',
    'packages/broker/src/service/admin/requests/admin-topic.ts',
    'packages/broker/src/service/admin/requests/handlers.ts',
    'packages/mqadmin/src/commands/index.ts',
    'packages/protocol/src/remoting/codes.ts',
    'packages/protocol/src/remoting/request-table.ts',
    'scripts/remoting-tables.ts',
    'test/sim/commands/cases',
    'test/sim/model/coverage.ts',
    'test/sim/values/remoting-requests.ts',
  ]
  for (const path of changed) assert.ok(existsSync(join(ROOT, path)), path)
  const suites = requiredBy(changed)
  assert.deepEqual(namesOf(suites), ['clients', 'gray', 'tools'])
  const costs = recordedCosts()
  const cpuSeconds = suites
    .flatMap((suite) => [...filesOf(suite), ...suite.programs])
    .reduce((sum, name) => sum + (costs.get(name)?.cpuSeconds ?? 0), 0)
  assert.ok(cpuSeconds > 0 && cpuSeconds < 30 * 60, `${cpuSeconds} s`)
})

test('the code beside the exceptions still requires its suites', () => {
  for (const [file, names] of Object.entries({
    'packages/protocol/src/remoting/frame.ts': ['upgrade', 'clients'],
    'packages/broker/src/service/producing/send/send.ts': ['clients', 'faults', 'gray', 'long'],
    'scripts/pack.mjs': ['install'],
    'test/sim/model/model.ts': ['faults', 'mutants', 'seeds'],
    'test/sim/commands/run.ts': ['tools'],
  })) {
    assert.deepEqual(namesOf(requiredBy([file])), names, file)
  }
})

test('a failure is reported while its file still runs', async (context) => {
  const directory = mkdtempSync(join(tmpdir(), 'runner-'))
  const runner = new JobRunner({ NODE_TEST_CONTEXT: undefined, TMPDIR: directory })
  context.after(() => {
    runner.close()
    rmSync(directory, { recursive: true })
  })
  const path = join(directory, 'endless.test.mjs')
  writeFileSync(
    path,
    `import { test } from 'node:test'
    test('first', () => { throw new Error('no') })
    test('endless', () => new Promise(() => setInterval(() => {}, 1e6)))`,
  )
  let reported = ''
  await runner.run({ names: [relative(ROOT, path)], kind: 'conventions' }, (text) => {
    reported += text
    if (reported.includes('FAILED')) runner.interrupt()
  })
  assert.match(reported, /FAILED .* first\n/)
})

test('jobs are sorted by the record, and only small files share a process', () => {
  const [a, b, c] = allTestFiles().filter(
    (file) => file.startsWith('packages/ring/') && !/slow|integration/.test(file),
  )
  const [short, long] = ['test/chaos/outage.test.ts', 'test/chaos/members.test.ts']
  const seconds = { [a]: 20, [b]: 5, [c]: 10, [short]: 2, [long]: 90, lint: 12 }
  const costs = new Map(Object.entries(seconds).map(([name, seconds]) => [name, { seconds }]))
  assert.deepEqual(
    jobsOf([a, b, c, short, long], ['lint'], costs).map(({ names }) => names),
    [[long], [a, b], ['lint'], [c], [short]],
  )
})

test('a queue passes a job that is not ready, and returns those that it may not start', async () => {
  const ready = Promise.withResolvers()
  const started = []
  const left = await runQueue({
    jobs: ['blocked', 'first', 'second', 'third'],
    lanes: 1,
    whenReady: (job) => (job === 'blocked' ? ready.promise : undefined),
    mayStart: () => started.length < 3,
    run: async (job) => {
      if (started.push(job) === 2) ready.resolve()
      await new Promise(setImmediate)
    },
  })
  assert.deepEqual([started, left], [['first', 'second', 'blocked'], ['third']])
})

test('a job reports failures, crashes, and the cost of each file in its process', async (context) => {
  const directory = mkdtempSync(join(tmpdir(), 'runner-'))
  const runner = new JobRunner({ NODE_TEST_CONTEXT: undefined })
  context.after(() => {
    runner.close()
    rmSync(directory, { recursive: true })
  })
  const bodies = {
    busy: 'while (process.cpuUsage().user < 600_000);',
    fails: 'throw new Error("no")',
    exits: 'process.exit(0)',
  }
  const [busy, fails, exits] = Object.entries(bodies).map(([name, body]) => {
    const path = join(directory, `${name}.test.mjs`)
    writeFileSync(path, `import { test } from 'node:test'\ntest('${name}', () => { ${body} })`)
    return relative(ROOT, path)
  })
  const both = await runner.run({ names: [busy, fails], kind: 'conventions' })
  assert.deepEqual(both.counts, { passed: 1, failed: 1, skipped: 0 })
  assert.match(both.failures[0], /fails\.test\.mjs:2 fails\n +Error: no/)
  const shares = [busy, fails].map((name) => both.costs.get(name).cpuSeconds)
  assert.ok(
    both.cost.cpuSeconds >= 0.6 && shares[0] > shares[1],
    `${both.cost.cpuSeconds} ${shares}`,
  )
  assert.equal((await runner.run({ names: [exits, busy], kind: 'conventions' })).counts.failed, 1)
  const program = await runner.run({ names: ['no-such-program'], kind: 'program' })
  assert.match(program.failures[0], /^no-such-program: ended with 127\n.*not found/)
})

test('a run without time names what did not run, and fails for each suite', async () => {
  const args = ['test/runner/run.ts', '--suite', 'gate', '--suite', 'bench', '--minutes', '0']
  const { code, stdout } = await runCommand(process.execPath, args, { cwd: ROOT })
  assert.equal(code, 1)
  assert.match(stdout, /NOT RUN all of gate\n\nNOT RUN all of bench\n\nFAILED gate is incomplete\n/)
  assert.match(stdout, /FAILED bench is incomplete/)
})

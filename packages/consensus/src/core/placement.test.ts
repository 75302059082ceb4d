import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Interaction } from './interaction-fake.ts'

/** Returns a function that runs commands, and returns the latest leader and its term. */
function group(options: string) {
  const interaction = new Interaction()
  interaction.run([`group ${options}`])
  return (...commands) => {
    interaction.run(commands)
    const leaders = interaction
      .run(['status'])
      .flatMap((line) => /^n\d leader\S* term=\d+/.exec(line) ?? [])
    return leaders.join().replace(/ leader\S* term=/g, '@')
  }
}

test('a leader whose disk hangs transfers to the healthy follower, without its own vote', () => {
  const run = group('3 leader=n0')
  run('hold n0', 'append n0 2', 'run', 'health n1 slow_dispatch 3000')
  assert.equal(run('health n0 slow_disk 3000', 'tick all 1'), 'n2@2')
  assert.equal(run('tick all 200'), 'n2@2')
})

test('a transfer accepts entries during its grace period, and hands them over', () => {
  const interaction = new Interaction()
  const run = (...commands) => interaction.run(commands).join('\n')
  run('group 3 leader=n0 grace=2')
  const inGrace = run('transfer n0 n1', 'append n0 1', 'tick all 1', 'append n0 1')
  assert.doesNotMatch(inGrace, /refuses|timeoutNow/)
  assert.match(run('silence n0 1', 'append n0 1'), /n0 refuses appends/)
  assert.match(run('run'), /n0 commits 250.*n0>n1 timeoutNow/s)
  assert.match(run('status'), /^n1 leader/m)
})

test('a slow leader stays until its lag is eight times the peak of a follower', () => {
  const run = group('3 leader=n0')
  run('health n1 - 500', 'health n2 slow_disk 3000')
  assert.equal(run('health n0 slow_disk 4000', 'tick all 100'), 'n0@1')
  assert.equal(run('health n0 slow_disk 4025', 'tick all 1'), 'n1@2')
})

test('a leader that restores its state transfers to a follower that has one, if any', () => {
  const run = group('3 leader=n0 preferred=n0')
  run('health n0 restoring 0', 'health n1 restoring 0', 'health n2 restoring 0')
  assert.equal(run('tick all 100'), 'n0@1')
  assert.equal(run('health n2 - 0', 'tick all 21'), 'n2@2')
  assert.equal(run('tick all 400'), 'n2@2')
  assert.equal(run('health n0 - 0', 'tick all 45'), 'n0@3')
})

test('a leader that is still degraded but no longer lags stays', () => {
  assert.equal(group('3 leader=n0')('health n0 slow_disk 0', 'tick all 100'), 'n0@1')
})

test('with one follower left, a slow disk keeps the leadership and a stuck thread does not', () => {
  const run = group('3 leader=n0')
  assert.equal(run('crash n2', 'health n0 slow_disk 9000', 'tick all 100'), 'n0@1')
  assert.equal(run('health n0 stuck_thread 9000', 'tick all 1'), 'n1@2')
})

test('an outage of all name servers moves nothing, and does not prevent a failover', () => {
  const run = group('3 leader=n0')
  run('health n0 no_name_server 0', 'tick all 600')
  run('health n1 no_name_server 0', 'health n2 no_name_server 0')
  assert.equal(run('tick all 1300'), 'n0@1')
  assert.equal(run('health n0 stuck_thread 3000', 'tick all 1'), 'n1@2')
})

test('a leader that alone reaches no name server transfers after 30 s', () => {
  const run = group('3 leader=n0')
  assert.equal(run('health n0 no_name_server 0', 'tick all 1199'), 'n0@1')
  assert.equal(run('tick all 1'), 'n1@2')
})

for (const failure of ['crash', 'cut']) {
  for (const [next, other] of [
    ['n1', 'n2'],
    ['n2', 'n1'],
  ]) {
    test(`after a ${failure}, ${next} wins at once if it is preferred or healthier`, () => {
      const fail = [`${failure} n0`, 'tick all 100']
      assert.equal(group(`3 leader=n0 preferred=n0;${next}`)(...fail), `${next}@2`)
      assert.equal(group('3 leader=n0')(`health ${other} slow_disk 0`, ...fail), `${next}@2`)
      assert.equal(group('3 leader=n0')(`health ${other} restoring 0`, ...fail), `${next}@2`)
    })
  }
}

test('nobody waits for a preferred replica that lacks entries, and it leads once it has them', () => {
  const run = group('3 leader=n0 preferred=n0;n1')
  assert.equal(run('cut n1', 'append n0 1', 'run', 'heal', 'crash n0', 'tick all 5'), 'n2@2')
  assert.equal(run('tick all 45'), 'n1@3')
})

test('a preferred replica that pauses every 5 s gets the leadership back once', () => {
  const run = group('3 leader=n0 preferred=n0;n1')
  for (let pause = 0; pause < 5; pause++) run('cut n0', 'tick all 40', 'heal', 'tick all 160')
  assert.equal(run(), 'n1@4')
  assert.equal(run('tick all 200'), 'n0@5')
})

test('the next leader knows that a preferred replica has had the leadership back', () => {
  const run = group('5 leader=n0 preferred=n0;n1;n2')
  assert.equal(run('cut n0', 'tick all 40', 'heal', 'tick all 160'), 'n0@3')
  assert.equal(run('crash n1', 'cut n0', 'tick all 40', 'heal', 'tick all 160'), 'n2@4')
  assert.equal(run('tick all 200'), 'n0@5')
})

for (const [size, crashes] of [
  [3, ['crash n0']],
  [5, ['crash n0', 'crash n4']],
]) {
  test(`${size} voters: a vote that takes 10 s to save still elects a leader in its term`, () => {
    const run = group(`${size} leader=n0 preferred=n0;n1`)
    assert.equal(run('hold n2', ...crashes, 'tick all 400'), '')
    assert.equal(run('release n2', 'run', 'tick all 100'), 'n1@2')
  })
}

/** The leader's messages wait behind a frame of which `bytesPerTick` arrive. */
function afterLargeFrame(bytesPerTick: number) {
  const interaction = new Interaction()
  interaction.run(['group 3 leader=n0', 'read n0 7'])
  return Array.from({ length: 200 }, (_, tick) =>
    interaction.run([
      ...['n0', 'n1', 'n2'].map((id) => `silence ${id} 1`),
      ...['n1', 'n2'].map((id) => `receiving ${id} n0 ${tick * bytesPerTick}`),
      'drop append n0>n1',
      'drop append n0>n2',
      'run',
    ]),
  ).join()
}

test('arriving bytes keep the leader in place and confirm no read, unless they trickle', () => {
  assert.doesNotMatch(afterLargeFrame(4_000), /preVote|follower|read/)
  assert.match(afterLargeFrame(100), /leader term=2/)
})

const ALL_FULL = ['n2', 'n1', 'n0'].map((id) => `health ${id} disk_full 0 FULL`)

test('among full disks, leadership moves to one with more of its reserve', () => {
  const run = group('3 leader=n0')
  assert.equal(run(...ALL_FULL, 'tick all 200'), 'n0@1')
  run('health n0 disk_full 0 LOW', 'health n1 disk_full 0 LOW')
  assert.deepEqual([run('tick all 100'), run('tick all 200')], ['n0@1', 'n2@2'])
})

test('among full disks, a leader that hangs is replaced, but not by one without a reserve', () => {
  const run = group('3 leader=n0')
  run(...ALL_FULL, 'health n1 disk_full 0 EXHAUSTED', 'tick all 10')
  assert.equal(run('health n0 stuck_thread 3000 FULL', 'tick all 1'), 'n2@2')
})

test('a leader with space protects the reserves of the followers that it needs', () => {
  const interaction = new Interaction()
  interaction.run(['group 3 leader=n0'])
  const levelAfter = ([id, level]) =>
    interaction.run([`health ${id} disk_full 0 ${level}`, 'tick all 10', 'write-level n0']).at(-1)
  const steps = ['n1 EXHAUSTED', 'n2 FULL', 'n2 LOW', 'n2 EXHAUSTED'].map((one) => one.split(' '))
  assert.deepEqual(steps.map(levelAfter), ['OK', 'OK', 'FULL', 'EXHAUSTED'])
})

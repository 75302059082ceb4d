import assert from 'node:assert/strict'
import { test } from 'node:test'
import { devCommand, readDevOptions } from './options.ts'
import { devConfig } from './settings.ts'

function optionsOf(...argv) {
  const command = devCommand()
    .exitOverride()
    .configureOutput({ writeErr: () => {} })
  return readDevOptions(command, argv)
}

function configOf(...argv) {
  return devConfig(optionsOf(...argv), '/no/such', { nameServer: 9876, broker: 10911, peer: 40911 })
}

test('SQL92, lite topics and recall are on without a warning, and a setting overrides them', () => {
  const { settings, warnings } = configOf()
  assert.ok(settings.enablePropertyFilter && settings.recallMessageEnable)
  assert.ok(settings.enableLmq && settings.enableMultiDispatch)
  assert.deepEqual(warnings, [])
  assert.equal(configOf('enablePropertyFilter=false').settings.enablePropertyFilter, false)
})

test('a disk that is more than 90% full takes messages, unless a ratio is set', () => {
  assert.equal(configOf().settings.diskSpaceWarningLevelRatio, 100)
  assert.equal(configOf().settings.configuration.diskSpaceWarningLevelRatio, '100')
  assert.equal(configOf('diskSpaceWarningLevelRatio=88').settings.diskSpaceWarningLevelRatio, 88)
})

test('topics are created on demand, unless that is turned off or the broker has users', () => {
  const creates = (...argv) => configOf(...argv).settings.development.createsOnDemand
  const user = 'initAuthenticationUser={"username":"admin","password":"admin-secret"}'
  assert.equal(creates(), true)
  assert.equal(creates('--no-on-demand'), false)
  assert.equal(creates('authenticationEnabled=true', user), false)
})

test('--port 0 frees the ports that are not given', () => {
  const { brokerPort, consolePort } = optionsOf('--port', '0', '--console-port', '8080')
  assert.deepEqual([brokerPort, consolePort], [0, 8080])
})

test('an invalid command line is rejected with the reason', () => {
  for (const [word, reason] of [
    ['--topic=a,b', /Repeat the option for several names/],
    ['--topic=:FIFO', /must start with a name/],
    ['--group=g:LITE', /can be FIFO/],
    ['--port=x', /from 0 to 65535/],
    ['--port=9877', /must differ/],
    ['--dir=', /must name a directory/],
    ['--host=laptop', /must be an IP address/],
    ['--advertise=0.0.0.0:1', /that clients can reach/],
    ['--advertise=laptop', /port/],
    ['orders', /neither an option nor a setting/],
    ['development=true', /unknown setting/],
    ['listenPort=1', /use --broker-port/],
  ]) {
    assert.throws(() => configOf(word), reason, word)
  }
})

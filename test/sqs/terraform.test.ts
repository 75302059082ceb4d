/**
 * Terraform's AWS provider, run by OpenTofu, against a gateway with users, TLS and two broker
 * groups. It takes about 7 minutes, because the provider pauses between its checks of a change.
 */
import { execFileSync } from 'node:child_process'
import { cpSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { missingTools } from '../support/external-tools.ts'
import { SecuredGateway } from './secured-gateway.ts'

test('queues are created, changed and destroyed, and a second plan finds no difference', {
  skip: missingTools('tofu', 'openssl'),
}, async (t) => {
  const gateway = new SecuredGateway()
  t.after(() => gateway.stop())
  await gateway.start(2)
  const directory = join(gateway.cluster.directory, 'terraform')
  cpSync(join(import.meta.dirname, 'terraform'), directory, { recursive: true })
  const tofu = (...args: string[]) =>
    gateway.run({ command: 'tofu', args: [`-chdir=${directory}`, ...args, '-no-color'] })
  // conda-forge installs the provider beside the program. With this, no registry is asked.
  const prefix = dirname(dirname(execFileSync('which', ['tofu'], { encoding: 'utf8' })))
  await tofu('init', `-plugin-dir=${join(prefix, 'plugins')}`)
  for (const variable of ['-var=changed=false', '-var=changed=true']) {
    await tofu('apply', '-auto-approve', variable)
    await tofu('plan', '-detailed-exitcode', variable)
  }
  await tofu('destroy', '-auto-approve')
})

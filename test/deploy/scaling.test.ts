/** What docs/operate/containers.md says about more and fewer brokers, done with real processes. */
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '../harness/eventually.ts'
import { NOTHING_WRONG } from '../load/checker.ts'
import { ROOT, runCommand } from '../support/run-command.ts'
import { DrivenClient } from './deployment.ts'
import { noNamespaces } from './namespaces.ts'
import { commandsOf } from './page.ts'
import { commandOf, NAME_SERVER, Pods } from './pods.ts'

const COMMANDS = /^(?:kubectl exec (\S+) -- sh -c '([^']+)'|kubectl scale .*=(\d+)|(.+))$/gm
const BROKERS = 3
const MOST = 5

class Cluster extends Pods {
  count = 0

  /** As the StatefulSet does it. Who waits to be added serves later. */
  async scale(count: number): Promise<void> {
    for (; this.count < count; this.count++) {
      const pod = this.start(`ringledger-${this.count}`, commandOf('ringledger'))
      if (this.count >= BROKERS) await pod.reached('listening')
    }
    while (this.count > count) await this.servers.get(`ringledger-${--this.count}`)?.stop()
  }

  async follow(block: string): Promise<void> {
    for (const [, pod, script, count, other = ''] of block.matchAll(COMMANDS)) {
      if (count !== undefined) await this.scale(Number(count))
      else if (pod !== undefined && script !== undefined) this.#check(await this.run(pod, script))
      else if (other.startsWith('sed')) {
        this.#check(await runCommand('sh', ['-c', other], { cwd: this.directory }))
      }
    }
  }

  #check({ code, stderr }: { code: number | null; stderr: string }): void {
    assert.equal(code, 0, stderr)
  }

  async has(count: number): Promise<void> {
    const all = async () => (await this.brokers()).length === count || undefined
    await eventually(all, { what: `the registration of ${count} brokers` })
  }
}

test('a group grows from three pods to five, one loses its volume, and it shrinks again', {
  skip: noNamespaces(),
}, async (context) => {
  const pods = new Cluster()
  context.after(() => pods.end())
  await pods.prepare(MOST)
  await pods.scale(BROKERS)
  await pods.has(BROKERS)
  const words = ['load', NAME_SERVER, 'Scaled']
  const client = [process.execPath, join(ROOT, 'test/deploy/client.ts'), ...words]
  const load = new DrivenClient(pods.line('client', ...client), join(pods.directory, 'client.log'))
  context.after(() => load.end())
  await load.request('more 200')
  const [grow, shrink] = commandsOf('containers.md', 'Changing the number of replicas') as [
    string,
    string,
  ]
  await pods.follow(grow)
  await pods.has(MOST)
  await load.request('more 200')

  await pods.servers.get('ringledger-1')?.stop()
  rmSync(join(pods.directory, 'ringledger-1'), { recursive: true })
  await pods.start('ringledger-1', commandOf('ringledger')).reached('serving')
  await load.request('more 200')

  await pods.follow(shrink)
  await pods.has(BROKERS)
  await load.request('more 200')
  const { summary, audit } = await load.request('end')
  context.diagnostic(String(summary))
  assert.deepEqual(audit, NOTHING_WRONG)
})

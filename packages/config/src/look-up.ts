/** Resolves host names while a configuration is loaded, which is synchronous, unlike `node:dns`. */
import { spawnSync } from 'node:child_process'

const TIMEOUT_MS = 15_000
const PROGRAM = `dns.promises.lookup(process.argv[1], { all: true })
  .then((found) => found.forEach(({ address }) => console.log(address)))`

/** Empty if the name cannot be resolved. */
export function lookUp(name: string): string[] {
  const { stdout } = spawnSync(process.execPath, ['-e', PROGRAM, '--', name], {
    env: { ...process.env, NODE_OPTIONS: '' },
    encoding: 'utf8',
    timeout: TIMEOUT_MS,
  })
  return stdout?.match(/\S+/g) ?? []
}

/**
 * Generates deploy/kubernetes from the Helm chart (`npm run manifests`), so that there is one
 * source. Needs `helm`.
 */
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const CHART = fileURLToPath(new URL('../deploy/helm', import.meta.url))
const GENERATED = '# Generated from deploy/helm by `npm run manifests`.'

function render(head, ...options) {
  const values = ['--no-hooks', '--set', 'existingSecret=ringledger', ...options]
  const text = execFileSync('helm', ['template', 'ringledger', CHART, ...values], {
    encoding: 'utf8',
  })
  // The checksum would not follow the edits of a copy, and Helm trusts it after taking over.
  const editable = text.replace(/( +annotations:\n)? +checksum\/template: .*\n/g, '')
  // Versions of Helm differ in their empty lines.
  const lines = editable.split('\n').filter((line) => line !== '' && !line.startsWith('# Source: '))
  return [GENERATED, ...head, ...lines.slice(1), ''].join('\n')
}

/** The text of each file by its name. */
export function manifests() {
  return {
    'ringledger.yaml': render([
      '# Two name servers, a broker group of three replicas, and the console. In your copy, change image, storage and resources.',
      '# docs/operate/containers.md says how to make the Secret that this needs.',
    ]),
    'relay.yaml': render(
      [
        '# Two relays as the group address (docs/operate/relay.md). Apply it after ringledger.yaml, whose Service ringledger-group it changes.',
      ],
      ...['--set', 'relay.enabled=true', '--show-only', 'templates/relay.yaml'],
    ),
    'maintenance.yaml': render(
      [
        '# A pod with the store of ringledger-0, for `mqadmin store` while the brokers are stopped.',
      ],
      ...['--set', 'maintenance=ringledger-0', '--show-only', 'templates/maintenance.yaml'],
    ),
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  for (const [name, text] of Object.entries(manifests())) {
    writeFileSync(new URL(`../deploy/kubernetes/${name}`, import.meta.url), text)
  }
}

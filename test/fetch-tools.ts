/**
 * Fetches and builds the real clients and brokers that the tests use, so that no test has to wait
 * for it. `npm test` runs this beside its first stages, with `--few` for the client that it needs.
 * What cannot be fetched here is fetched by the test that needs it, which then says what went
 * wrong.
 */
import { goExample, JAVA_EXAMPLES, javaExample } from './examples/client-examples.ts'
import { GRPC_CLIENTS } from './harness/grpc-clients.ts'
import { grpcClient, jarsOf, liteClient } from './harness/proxy.ts'
import { lacksRelease, RELEASES, releasedCheckout } from './harness/released.ts'
import {
  goClient,
  h2spec,
  historyClient,
  JAVA_VERSIONS,
  javaAdmin,
  javaClient,
} from './harness/tools.ts'
import { checkerProgram } from './linear/checker.ts'
import { fetchNodes } from './pack/empty-project.ts'
import { missingTools } from './support/external-tools.ts'
import { APACHE_VERSIONS, fetchBroker } from './upgrade/apache-broker.ts'

const HOME = ''

function quietly(fetch: () => void): void {
  try {
    fetch()
  } catch {
    // The test that needs it tries again.
  }
}

function fetchAll(): void {
  for (const commit of RELEASES) {
    if (lacksRelease(commit) === false) quietly(() => releasedCheckout(commit))
  }
  quietly(fetchJava)
  quietly(fetchGo)
  quietly(fetchNodes)
  quietly(() => GRPC_CLIENTS.nodejs?.(HOME))
  if (missingTools('python3') === false) quietly(() => GRPC_CLIENTS.python?.(HOME))
}

function fetchJava(): void {
  if (missingTools('java', 'mvn') !== false) return
  for (const version of APACHE_VERSIONS) fetchBroker(version)
  for (const version of JAVA_VERSIONS) javaClient(version, HOME)
  for (const version of ['5.4.0', '5.5.0'] as const) javaAdmin(HOME, version)
  historyClient(HOME)
  jarsOf('proxy')
  grpcClient(HOME)
  liteClient(HOME)
  for (const name of JAVA_EXAMPLES) javaExample(name, HOME)
}

function fetchGo(): void {
  if (missingTools('go') !== false) return
  goClient()
  goExample()
  h2spec()
  checkerProgram()
}

if (!process.argv.includes('--few')) fetchAll()
else if (missingTools('java', 'mvn') === false) quietly(() => javaClient('5.4.0', HOME))

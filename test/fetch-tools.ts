/**
 * Fetches and builds the real clients and brokers that the tests use, so that no test has to wait
 * for it. The runner calls this beside its first jobs, with `few` for `npm test`, `gate`, `fixed`
 * or `all`. What cannot be fetched here is fetched by the test that needs it, which then says what
 * went wrong.
 */
import { goExample, JAVA_EXAMPLES, java4Example, javaExample } from './examples/client-examples.ts'
import { GRPC_CLIENTS } from './harness/grpc-clients.ts'
import { grpcClient, jarsOf, liteClient } from './harness/proxy.ts'
import {
  FORMAT_2_RELEASE,
  LAST_RELEASE,
  lacksRelease,
  RELEASES,
  releasedCheckout,
} from './harness/released.ts'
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

const hasJava = missingTools('java', 'mvn') === false
const hasGo = missingTools('go') === false

function fetchRelease(commit: string): void {
  if (lacksRelease(commit) === false) quietly(() => releasedCheckout(commit))
}

function fetchFew(): void {
  if (hasJava) quietly(() => javaClient('5.4.0', HOME))
}

function fetchForGate(): void {
  for (const commit of [LAST_RELEASE, FORMAT_2_RELEASE]) fetchRelease(commit)
  quietly(fetchNodes)
  if (hasGo) for (const fetch of [goClient, checkerProgram]) quietly(fetch)
  if (!hasJava) return
  for (const version of JAVA_VERSIONS) quietly(() => javaClient(version, HOME))
  for (const fetch of [historyClient, grpcClient]) quietly(() => fetch(HOME))
}

function fetchFixed(): void {
  fetchForGate()
  for (const commit of RELEASES) fetchRelease(commit)
  quietly(() => GRPC_CLIENTS.nodejs?.(HOME))
  if (missingTools('python3') === false) quietly(() => GRPC_CLIENTS.python?.(HOME))
  if (hasGo) quietly(h2spec)
  if (!hasJava) return
  quietly(() => fetchBroker('5.4.0'))
  for (const version of ['5.4.0', '5.5.0'] as const) quietly(() => javaAdmin(HOME, version))
  quietly(() => javaClient('5.5.0', HOME))
  quietly(() => liteClient(HOME))
}

function fetchAll(): void {
  fetchFixed()
  if (hasGo) quietly(goExample)
  if (!hasJava) return
  for (const version of APACHE_VERSIONS) quietly(() => fetchBroker(version))
  quietly(() => jarsOf('proxy'))
  quietly(() => java4Example(HOME))
  for (const name of JAVA_EXAMPLES) quietly(() => javaExample(name, HOME))
}

const fetch =
  { few: fetchFew, gate: fetchForGate, fixed: fetchFixed }[process.argv[2] ?? ''] ?? fetchAll
fetch()

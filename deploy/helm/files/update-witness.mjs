// Restarts an outdated witness once all data replicas are updated and ready, so that a majority stays.
import { readFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'

const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = process.env
const { NAMESPACE, DATA_SET, WITNESS_SET } = process.env
const SERVER = `https://${host.includes(':') ? `[${host}]` : host}:${port}`
const SETS = `/apis/apps/v1/namespaces/${NAMESPACE}/statefulsets`
const POD = `/api/v1/namespaces/${NAMESPACE}/pods/${WITNESS_SET}-0`

/** Undefined if the object does not exist. After a failure, Kubernetes repeats the job. */
async function call(method, path) {
  const token = readFileSync('/var/run/secrets/kubernetes.io/serviceaccount/token', 'utf8')
  const headers = { authorization: `Bearer ${token}` }
  const response = await fetch(SERVER + path, { method, headers })
  const result = await response.json()
  if (response.ok) return result
  if (response.status !== 404) throw new Error(`${method} ${path} failed: ${result.message}`)
}

const isObserved = ({ metadata, status }) => status.observedGeneration === metadata.generation
const isSettled = ({ spec, status }) =>
  [status.replicas, status.updatedReplicas, status.readyReplicas].every(
    (count) => count === spec.replicas,
  )

for (let hasRestarted = false; ; await pause(1000)) {
  const witness = await call('GET', `${SETS}/${WITNESS_SET}`)
  const pod = await call('GET', POD)
  if (!isObserved(witness) || pod === undefined || pod.metadata.deletionTimestamp) continue
  if (pod.metadata.labels['controller-revision-hash'] === witness.status.updateRevision) {
    // A witness that is still joining is not ready.
    if (!hasRestarted || isSettled(witness)) break
    continue
  }
  const data = await call('GET', `${SETS}/${DATA_SET}`)
  if (!isObserved(data) || !isSettled(data)) continue
  console.log(`restarting ${pod.metadata.name}: the data replicas are updated and ready`)
  await call('DELETE', POD)
  hasRestarted = true
}

/** Unmodified job frameworks with users and TLS, first with one broker group, and then with two. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { within } from '../harness/eventually.ts'
import { OwnProcess } from '../harness/line-process.ts'
import { missingTools } from '../support/external-tools.ts'
import { go, LARAVEL_SQS_DRIVER, node, php, python, spring } from './programs.ts'
import { ADMIN, SecuredGateway } from './secured-gateway.ts'

const PRODUCER = { accessKey: 'shop', secretKey: 'shop-secret' }
const NO_LARAVEL = LARAVEL_SQS_DRIVER === undefined && 'LARAVEL_SQS_DRIVER names no folder'

const numbered = (name, count) => Array.from({ length: count }, (_, at) => `${name} ${at}`)

/** A standard queue may reorder its jobs. */
function assertJobs(lines: string[], name: string, count: number): void {
  assert.deepEqual(lines.slice(0, count).sort(), numbered(name, count))
  assert.deepEqual(lines.slice(count), numbered(`${name}-ordered.fifo`, count))
}

async function curl(gateway: SecuredGateway): Promise<void> {
  const path = '/000000000000/curl'
  const created = await gateway.curl(ADMIN, '/', 'Action=CreateQueue', 'QueueName=curl')
  assert.match(created, /<QueueUrl>https:/)
  const send = ['Action=SendMessage', 'MessageBody=<a> & b']
  const stranger = { ...ADMIN, secretKey: 'no' }
  assert.match(await gateway.curl(stranger, path, ...send), /SignatureDoesNotMatch/)
  assert.match(await gateway.curl(ADMIN, path, ...send), /<MessageId>/)
  const received = await gateway.curl(ADMIN, path, 'Action=ReceiveMessage', 'WaitTimeSeconds=20')
  assert.match(received, /<Body>&(lt|#60);a&(gt|#62); &(amp|#38); b<\/Body>/)
}

async function celery(gateway: SecuredGateway): Promise<void> {
  await gateway.curl(ADMIN, '/', 'Action=CreateQueue', 'QueueName=celery')
  await gateway.admin('createUser', '-u', PRODUCER.accessKey, '-p', PRODUCER.secretKey)
  await gateway.admin(...'createAcl -s User:shop -r Topic:celery -a Pub -d Allow'.split(' '))
  await gateway.run(python('celery_jobs.py', 'send', 'celery'), PRODUCER)
  const jobs: string[] = []
  const { promise, resolve } = Promise.withResolvers<void>()
  const program = python('celery_jobs.py', 'worker', 'celery')
  const env = { ...gateway.environmentOf(program), C_FORCE_ROOT: 'true' }
  const logPath = join(gateway.cluster.directory, 'logs', 'celery.log')
  const worker = new OwnProcess({ ...program, env, logPath }, (line) => {
    if (line.startsWith('job ') && jobs.push(line) === 20) resolve()
  })
  try {
    await within(Promise.race([promise, worker.ended()]), { what: 'twenty jobs' })
  } finally {
    // Only a clean stop ends its child processes.
    await worker.end('SIGTERM')
  }
  assert.deepEqual(jobs.sort(), numbered('job', 20).sort(), gateway.cluster.logOf('celery'))
}

function clientsOf(gateway: SecuredGateway): void {
  test('curl', { skip: missingTools('curl') }, () => curl(gateway))

  test('boto3 sees the semantics of SQS', { skip: missingTools('python3') }, async () => {
    await gateway.run(python('semantics.py', 'boto'))
  })

  test('sqs-consumer extends a long job, and repeats a failed one', async () => {
    const attempts = ['fails 1', 'fails 2', 'long 1', 'plain 1']
    const expected = attempts.map((attempt) => `${attempt} "größer\\n<&>" 0,255`)
    assert.deepEqual((await gateway.run(node('consumer.ts', 'node'))).sort(), expected)
  })

  test("Go's SDK", { skip: missingTools('go') }, async () => {
    const lines = await gateway.run(go(gateway.certPath, 'go.fifo'))
    assert.deepEqual(lines, ['map[team:shop]', 'a', 'b', 'gone true'])
  })

  test('squiss-ts creates its queue', async () => {
    assert.deepEqual(await gateway.run(node('squiss.ts', 'squiss')), ['job'])
  })

  const skip = missingTools('python3', 'curl')
  test('Dramatiq creates its queue', { skip }, async () => {
    const lines = await gateway.run(python('dramatiq_jobs.py', 'dramatiq'))
    assert.deepEqual(lines.sort(), numbered('job', 3))
  })

  test('Celery, whose producer may only send', { skip }, () => celery(gateway))

  test('Symfony Messenger', { skip: missingTools('php') }, async () => {
    const lines = await gateway.run(php('symfony.php', 'symfony', 'symfony-ordered.fifo'))
    assertJobs(lines, 'symfony', 5)
  })

  test("Laravel's worker", { skip: NO_LARAVEL || missingTools('php') }, async () => {
    const lines = await gateway.run(php('laravel.php', LARAVEL_SQS_DRIVER, 'laravel'))
    const attempts = ['delayed 1', 'plain 1', 'released 1', 'released 2', 'throws 1', 'throws 2']
    assert.deepEqual([lines.pop(), lines.sort()], ['size 0', attempts])
  })

  test('Spring Cloud AWS', { skip: missingTools('java', 'mvn') }, async () => {
    const store = join(gateway.cluster.directory, 'trust.p12')
    const options = ['-importcert', '-noprompt', '-storepass', 'changeit', '-keystore', store]
    execFileSync('keytool', [...options, '-file', gateway.certPath], { stdio: 'pipe' })
    assertJobs(await gateway.run(spring(store, 'spring', 'spring-ordered.fifo')), 'spring', 6)
  })
}

for (const [at, name] of ['one broker group', 'two broker groups'].entries()) {
  describe(name, { skip: missingTools('openssl') }, () => {
    const gateway = new SecuredGateway()
    before(() => gateway.start(at + 1))
    after(() => gateway.stop())
    clientsOf(gateway)
  })
}

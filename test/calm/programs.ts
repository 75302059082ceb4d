/**
 * One application for each real client, which `ClientDriver` runs. It signs with the keys in its
 * environment unless they are empty, and executes one command at a time. KIND is `ordered` or
 * `concurrent`:
 *
 *   consume TOPIC KIND GROUP   starts a push consumer, whose listener reports each body as `key`
 *   send TOPIC KIND BODY       one synchronous send, which the application does not repeat
 *
 * A body is `NAME:MS`, and the listener succeeds after that many milliseconds.
 */
import { join } from 'node:path'
import type { Program } from '../harness/client-driver.ts'
import { nodeProgram, pythonProgram } from '../harness/grpc-clients.ts'
import { calmGrpcClient } from '../harness/proxy.ts'
import { calmJavaClient, goProgram } from '../harness/tools.ts'
import { ROOT } from '../support/run-command.ts'

/** `home` is where the client may write its logs. Names that begin with `grpc` speak gRPC. */
export const PROGRAMS: Readonly<Record<string, (home: string) => Program>> = {
  java5: (home) => calmJavaClient('5.5.1', home, ['-Dtls.enable=true']),
  java4: (home) => calmJavaClient('4.9.4', home),
  go: (home) => goApplication('go', home),
  cpp: (home) => pythonProgram('cpp', 'calm.py', home),
  messaging: () => ({
    command: process.execPath,
    args: [join(ROOT, 'test', 'clients', 'messaging', 'calm.ts')],
  }),
  'grpc-java': calmGrpcClient,
  'grpc-go': (home) => goApplication('grpc-go', home),
  'grpc-python': (home) => pythonProgram('grpc-python', 'calm.py', home),
  'grpc-nodejs': (home) => nodeProgram('calm.ts', home),
}

function goApplication(folder: string, home: string): Program {
  const source = join(ROOT, 'test', 'clients', folder, 'calm')
  const command = goProgram(source, ['../go.mod', '../go.sum', 'main.go'])
  return { command, args: [], env: { ...process.env, HOME: home, ROCKETMQ_GO_LOG_LEVEL: 'warn' } }
}

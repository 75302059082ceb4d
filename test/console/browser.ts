/** The console's server, and a browser that opens its page. */
import { execFileSync, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { type Browser, chromium } from 'playwright-core'
import { programPath } from '../harness/programs.ts'

/** Without them, the browser looks for servers of its maker. */
const QUIET = ['--disable-background-networking', '--disable-component-update', '--disable-sync']

export interface RunningConsole {
  readonly url: string
  readonly browser: Browser
  close(): Promise<void>
}

export function launchBrowser(): Promise<Browser> {
  const executablePath = execFileSync('which', ['chromium'], { encoding: 'utf8' }).trim()
  return chromium.launch({ executablePath, args: QUIET })
}

export async function startConsole(nameServer: string): Promise<RunningConsole> {
  const program = programPath('quick-start')
  const server = spawn(process.execPath, [program, 'console', '-n', nameServer, '--port', '0'])
  let url = ''
  for await (const line of createInterface(server.stdout)) {
    url = /http:\S+/.exec(line)?.[0] ?? ''
    if (url !== '') break
  }
  if (url === '') throw new Error('the console ended')
  const browser = await launchBrowser()
  const close = async (): Promise<void> => {
    await browser.close()
    server.kill()
  }
  return { url, browser, close }
}

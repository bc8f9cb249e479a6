// The clusters started by test/lab/browser, and shared test helpers.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { test as base, expect, type Locator, type Page } from '@playwright/test'

export interface Node {
  url: string
  kafka: string
  pid: number
}

if (!process.env.CONSOLE_LAB) throw new Error('These tests need running clusters. Use "make console-test".')
const lab = JSON.parse(process.env.CONSOLE_LAB) as {
  binary: string
  clusters: { single: [Node]; empty: [Node]; secured: [Node]; three: [Node, Node, Node] }
}

export const { binary } = lab
export const [single] = lab.clusters.single
export const [empty] = lab.clusters.empty
export const [secured] = lab.clusters.secured
export const { three } = lab.clusters

/** The demo data uses this string as a key, a header, a body and a group name. */
export const markup = `<b id="stored">it's</b> $(echo x) a/../b?c=%2F#d`

/** shell runs a command line as if a user had pasted it. */
export function shell(command: string) {
  return execFileSync('bash', ['-c', `duolog() { "$0" "$@"; }; ${command}`, lab.binary], { encoding: 'utf8', stdio: 'pipe' })
}

/** Tests verify a change with the CLI, independently of the page that made it. */
export const duolog = (args: string, node = single) => shell(`duolog ${args} --bootstrap ${node.kafka}`)

/** Every test fails on a script error, a Content Security Policy violation, or a request to another host. */
export const test = base.extend({
  page: async ({ page }, use) => {
    const problems: string[] = []
    page.on('pageerror', (error) => problems.push(error.stack ?? error.message))
    page.on('console', (message) => /Content.Security.Policy|Trusted/.test(message.text()) && problems.push(message.text()))
    page.on('request', (request) => !/^(data:|(blob:)?http:\/\/127\.0\.0\.1:)/.test(request.url()) && problems.push(request.url()))
    await use(page)
    expect(problems).toEqual([])
  },
})

export const loaded = (page: Page) => expect(page.locator('[aria-busy=true]')).toHaveCount(0)

/** open always reloads the page, so that content from the previous page cannot satisfy an assertion. */
export async function open(page: Page, route: string, node = single) {
  await page.goto(`${node.url}?visit=${++visits}#/${route}`)
  await loaded(page)
}
let visits = 0

/** logIn opens a session on the secured node without the login page. test/lab/browser creates the users. */
export async function logIn(page: Page, user: 'admin' | 'tenant') {
  await expect(await page.request.post(`${secured.url}api/v1/session`, { data: { user, password } })).toBeOK()
}
export const password = 'correct-horse'

export async function visit(page: Page, route: string, text: string, node: Node) {
  await open(page, route, node)
  await expect(page.locator('main')).toContainText(text)
  await loaded(page)
  await expect(page.getByRole('alert')).toHaveText([])
}

export async function download(page: Page, name = 'Download') {
  const [file] = await Promise.all([page.waitForEvent('download'), dialog(page).getByText(name, { exact: true }).click()])
  return readFileSync(await file.path())
}

export const button = (scope: Page | Locator, name: string) => scope.getByRole('button', { name, exact: true })
export const field = (scope: Page | Locator, label: string) => scope.getByLabel(label, { exact: true })
export const rows = (page: Page, hasText?: string | RegExp) => page.locator('main tbody tr', { hasText })
export const dialog = (page: Page) => page.getByRole('dialog')
export const shownCommand = (page: Page) => dialog(page).locator('.copyable code').innerText()

export async function fill(scope: Page | Locator, values: Record<string, string>) {
  for (const [label, value] of Object.entries(values)) await field(scope, label).fill(value)
}

/** submit submits the open dialog. It also checks that the binary accepts the subcommand and flags of the displayed command. */
export async function submit(page: Page, values: Record<string, string> = {}) {
  await fill(dialog(page), values)
  const command = await shownCommand(page)
  if (!command.startsWith('curl')) expect(shell(`${command} --help`)).not.toContain('Available Commands')
  await dialog(page).locator('[type=submit]').click()
  await expect(dialog(page)).toHaveText([]) // unlike a count, this reports the dialog's error
}

/** denials collects the requests that the node rejects as unauthorized. */
export function denials(page: Page) {
  const urls: string[] = []
  page.on('response', (response) => response.status() === 403 && urls.push(response.url()))
  return urls
}

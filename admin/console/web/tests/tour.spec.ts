// Every page, in both languages, themes and widths: on an open node, and as the administrator of a secured one.
import { expect } from '@playwright/test'
import { desktop, inspect, inspectBothWidths, layoutProblems, phone } from './inspect'
import { button, duolog, empty, logIn, markup, open, rows, secured, single, submit, test, three, visit } from './lab'

/** Each page has a name, a route, and a text that appears once the demo data has loaded. */
const pages: [string, string, string][] = [
  ['overview', '', 'warehouse-export'],
  ['topics', 'topics', 'reminders'],
  ['messages', 'topics/payments', 'order-42'],
  ['unusual-messages', 'topics/unusual', markup],
  ['message', 'topics/invoices/messages/0/41', '李雷'],
  ['partitions', 'topics/invoices/partitions', '120'],
  ['topic-groups', 'topics/orders/groups', 'shipping'],
  ['topic-schemas', 'topics/shipments/schemas', 'shipments-value'],
  ['topic-settings', 'topics/customers/settings?search=cleanup', 'compact'],
  ['groups', 'groups', markup],
  ['group', 'groups/analytics', 'orders'],
  ['group-members', 'groups/analytics/members', 'analytics-1'],
  ['group-subscriptions', 'groups/tracker/subscriptions', 'tracker-shipped'],
  ['group-settings', 'groups/billing/settings?search=retry', 'retry.max'],
  ['schemas', 'schemas', 'shipments-value'],
  ['subject', 'schemas/shipments-value', 'carrier'],
  ['delayed', 'delayed?span=86400000', 'reminders'],
  ['retries', 'dlq', 'billing'],
  ['dead-letters', 'dlq/billing', 'order-42'],
  ['transactions', 'transactions', 'refund-service'],
  ['trace', 'trace?key=order-42', 'billing'],
  ['mqtt-sessions', 'mqtt', 'scanner-1'],
  ['mqtt-retained', 'mqtt/retained?filter=notes/%2B', markup],
  ['clients', 'clients', 'storefront'],
  ['cluster', 'cluster', 'PLAINTEXT'],
  ['settings', 'settings?section=Listeners', 'advertised.listeners'],
]

for (const [locale, colorScheme, axeAt, node, nodeName] of [
  ['en', 'light', desktop, single, 'single'],
  ['zh-CN', 'dark', phone, secured, 'admin'],
] as const) {
  test.describe(`${locale}, ${colorScheme}`, () => {
    test.use({ locale, colorScheme })

    test(`every page (${nodeName})`, async ({ page }) => {
      if (node === secured) await logIn(page, 'admin')
      for (const [name, route, text] of pages) {
        await visit(page, route, text, node)
        await inspectBothWidths(page, `${nodeName}/${name}-${locale}`, axeAt)
      }
      await expect(page.locator('h1')).toHaveText(locale === 'en' ? 'Settings' : '配置')
      for (const tab of node === secured ? ['users', 'permissions', 'quotas'] : []) {
        await visit(page, `security/${tab}`, tab === 'quotas' ? 'duolog quota set' : 'tenant', node)
        await inspectBothWidths(page, `${nodeName}/${tab}-${locale}`, axeAt)
      }
    })

    test('empty pages suggest a command', async ({ page }) => {
      await page.setViewportSize(axeAt)
      for (const route of [
        'security',
        'overview',
        'topics',
        'groups',
        'schemas',
        'delayed',
        'dlq',
        'transactions',
        'trace',
        'clients',
        'security/permissions',
        'security/quotas',
      ]) {
        await open(page, route, empty)
        await expect(page.locator('.empty code').first()).toContainText(empty.kafka)
        await inspect(page, `empty/${route.replace('/', '-')}-${locale}`, { axe: route === 'overview' })
      }
    })
  })
}

test('three nodes, one of which is killed', async ({ page, context }) => {
  const [survivor, second, victim] = three
  await open(page, 'settings?node=2&search=num.partitions', survivor)
  await button(page, 'Edit').click()
  await expect(page.locator('dialog code')).toContainText(second.kafka)
  await submit(page, { Value: '37' })
  await expect.poll(() => duolog('config diff', second)).toMatch(/num.partitions\W+37/)

  const orphan = await context.newPage()
  await visit(orphan, 'topics', 'orders', victim)
  await visit(page, 'cluster', '3 / 3', survivor)
  await inspectBothWidths(page, 'three/cluster')
  await visit(page, '', 'The cluster is healthy.', survivor)
  await inspect(page, 'three/overview', { axe: false })

  process.kill(victim.pid, 'SIGKILL')
  await expect(page.locator('main')).toContainText('Node 3 is down.')
  await expect(orphan.getByRole('alert')).toContainText('The node is not responding.')
  await expect(rows(orphan, 'orders')).toBeVisible()
  await inspect(orphan, 'three/console-of-the-killed-node')
  await orphan.close()

  await open(page, 'cluster', survivor)
  await expect(page.locator('td[data-label=Leader]')).toHaveText([/^[12]$/, /^[12]$/, /^[12]$/])

  for (const [name, route, text] of pages) {
    await visit(page, route, text, survivor)
    await inspect(page, `killed/${name}`, { axe: name === 'overview' })
  }
})

test('the layout check detects clipping, overflow and overlap', async ({ page }) => {
  await page.setContent(`<p style="width: 20px; overflow: hidden">truncated</p>
    <p class="card" style="width: 20px">protruding</p>
    <div>below</div><div style="margin-top: -1em; width: 200vw">above</div>`)
  expect(await page.evaluate(layoutProblems)).toEqual([
    'the page scrolls horizontally',
    '"truncated" is cut off',
    '"protruding" overflows',
    '"above" overlaps "below"',
  ])
})

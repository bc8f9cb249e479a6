// The console of a user who may read and write one topic and consume it in one group. The node has many others.
import { expect } from '@playwright/test'
import { desktop, inspect, phone } from './inspect'
import { button, denials, dialog, download, fill, loaded, logIn, open, password, rows, secured, submit, test, visit } from './lab'

const pages: [string, string, string][] = [
  ['topics', '', 'parcels_v1'],
  ['messages', 'topics/parcels_v1', 'order-705'],
  ['message', 'topics/parcels.v1/messages/0/1', 'order-701'],
  ['partitions', 'topics/parcels.v1/partitions', '1 / 1'],
  ['topic-groups', 'topics/parcels.v1/groups', 'tracker'],
  ['topic-schemas', 'topics/parcels.v1/schemas', 'parcels.v1'],
  ['groups', 'groups', 'tracker'],
  ['group', 'groups/tracker', 'parcels.v1'],
  ['group-members', 'groups/tracker/members', 'tracker-paid'],
  ['group-subscriptions', 'groups/tracker/subscriptions', 'parcels.v1'],
  ['delayed', 'delayed', 'order-651'],
  ['retries', 'dlq', ''],
  ['transactions', 'transactions', 'RocketMQ'],
  ['trace', 'trace?key=order-700', 'tracker'],
  ['trace-delayed', 'trace?key=order-650', 'parcels.v1'],
  ['trace-hidden', 'trace?key=order-42', ''],
  ['cluster', 'cluster', ''],
]

const hidden = /orders|payments|reminders|refund|invoices|ledger|billing|shipping|analytics/

for (const [locale, colorScheme, viewport] of [
  ['en', 'dark', desktop],
  ['zh-CN', 'light', phone],
] as const) {
  test.describe(`${locale}, ${colorScheme}`, () => {
    test.use({ locale, colorScheme, viewport })

    test('every page shows only the resources of the user', async ({ page }) => {
      const denied = denials(page)
      await logIn(page, 'tenant')
      for (const [name, route, text] of pages) {
        await visit(page, route, text, secured)
        const content = await page.locator('main').innerText()
        expect(content, name).not.toMatch(hidden)
        expect(content, name).not.toMatch(/\b0 B|No (dead letters|open transactions|half messages)/)
        expect(content.replace(/(alias: |别名：)parcels_v1/, ''), name).not.toContain('parcels_v1')
        await inspect(page, `tenant/${name}-${locale}`, { axe: locale === 'en' && ['retries', 'cluster'].includes(name) })
      }
      expect(denied).toEqual([])
    })
  })
}

test('the user is offered only actions that succeed', async ({ page }) => {
  const denied = denials(page)
  await open(page, '', secured)
  await fill(page.locator('.login'), { User: 'tenant', Password: password })
  await button(page, 'Log in').click()
  const links = page.getByRole('navigation', { name: 'Pages' }).getByRole('link')
  await expect(links).toHaveText(['Topics', 'Groups', 'Schemas', 'Delayed', 'Dead letters', 'Transactions', 'Trace'])
  const actions = page.locator('main > header button')
  await expect(rows(page)).toHaveText([/parcels.v1/])
  await expect(actions).toHaveText([])

  await page.getByRole('link', { name: 'parcels.v1' }).click()
  await expect(actions).toHaveText(['Produce'])
  await expect(page.locator('.tabs a')).toHaveText(['Messages', 'Partitions', 'Groups', 'Schemas'])
  await button(page, 'Export').click()
  expect(String(await download(page)).match(/order-70\d/g)).toHaveLength(6)

  await open(page, 'groups/tracker/members', secured)
  await expect(actions).toHaveText(['Reset offsets'])
  await button(page, 'Running info').first().click()
  await expect(dialog(page)).toContainText('PROP_CONSUME_TYPE')

  await open(page, 'delayed?span=86400000', secured)
  await expect(page.locator('main')).toContainText('Pending in your topics: 2.')
  await expect(page.locator('figcaption strong')).toHaveText('2')
  await expect(rows(page, 'order-650').getByRole('button')).toHaveText(['Recall'])
  await button(rows(page, 'order-650'), 'Recall').click()
  await submit(page)
  await expect(rows(page)).toHaveText([/order-651/])
  expect(denied).toEqual([])

  await open(page, 'topics/orders', secured)
  await expect(page.locator('main')).toContainText('You are not authorized to view this')
  await expect(page.getByRole('alert')).toHaveCount(0)
})

test('a node that authorizes little for anonymous users opens with the login page', async ({ page }) => {
  // The anonymous user of the lab's node is a super user, so the response is that of another configuration.
  await page.route('**/api/v1/session', async (route) => {
    const json = (await (await route.fetch()).json()) as object
    await route.fulfill({ json: { ...json, permissions: true, restricted: true, operations: [] } })
  })
  await open(page, '')
  await expect(page.getByLabel('Password')).toBeVisible()
  await inspect(page, 'tenant/optional-login')
  await button(page, 'Continue without logging in').click()
  await expect(page.locator('h1')).toHaveText('Topics')
  await loaded(page)
})

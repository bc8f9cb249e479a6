import { expect, type Page } from '@playwright/test'
import { inspectBothWidths } from './inspect'
import { button, dialog, duolog, fill, loaded, open, password as adminPassword, rows, secured, single, submit, test } from './lab'

async function logIn(page: Page, User: string, Password: string) {
  await fill(page.locator('.login'), { User, Password })
  await button(page, 'Log in').click()
}

test('ACLs restrict the pages and actions of a user', async ({ page, context }) => {
  duolog('topic create public', secured)
  duolog('topic create salaries', secured)

  await open(page, 'security', secured)
  await logIn(page, 'admin', 'mistyped')
  await expect(page.getByRole('alert')).toContainText('Authentication failed.')
  await inspectBothWidths(page, 'secured/login')
  await logIn(page, 'admin', adminPassword)
  await expect(rows(page, 'tenant')).toContainText(/Can sign.*Enabled/)
  await expect(rows(page, 'retired')).toContainText('Disabled')
  await expect(rows(page, 'admin')).toContainText('Cannot sign')

  await button(page, 'Add user').click()
  await fill(dialog(page), { User: 'alice' })
  await button(page, 'Save').click()
  const password = await page.getByRole('dialog', { name: 'Password of alice' }).locator('code').innerText()
  await button(page, 'Close').click()
  await loaded(page)
  await inspectBothWidths(page, 'secured/users')
  expect(await page.evaluate(() => [document.cookie, localStorage.length, sessionStorage.length])).toEqual(['', 0, 0])

  await open(page, 'security/permissions', secured)
  for (const Resource of ['topic:public', 'topic:salaries']) {
    await button(page, 'Add rule').click()
    await submit(page, { User: 'alice', Resource })
  }
  await fill(page, { User: 'alice', Resource: 'topic:salaries' })
  await button(page, 'Test').click()
  await expect(page.getByText('Allowed.', { exact: true })).toBeVisible()
  await loaded(page)
  await inspectBothWidths(page, 'secured/permissions')
  await button(rows(page, 'salaries'), 'Remove').click()
  await submit(page)
  await expect(page.getByText('Denied.', { exact: true })).toBeVisible()

  await Promise.all([page.waitForEvent('load'), button(page, 'Log out').click()])
  await logIn(page, 'alice', password)
  await page.getByRole('link', { name: 'Topics' }).click()
  await expect(rows(page)).toHaveText([/public/])
  await page.getByRole('link', { name: 'public' }).click()
  await expect(page.getByText('No messages yet')).toBeVisible()
  await expect(button(page, 'Produce')).toHaveCount(0)

  await context.clearCookies() // simulates session expiry
  await logIn(page, 'admin', adminPassword)
  await page.getByRole('link', { name: 'Security' }).click()
  await button(rows(page, 'alice'), 'Delete').click()
  await submit(page)
  expect(duolog('user list', secured)).not.toContain('alice')
})

test('a client gets a quota and is disconnected', async ({ page }) => {
  await open(page, 'clients?search=analytics-1')
  await button(page, 'Quota').first().click()
  await submit(page, { Value: '1048576' })
  expect(duolog('quota list')).toContain('client-id:analytics-1')

  await open(page, 'security/quotas')
  await inspectBothWidths(page, 'single/quotas')
  await button(page, 'Remove').click()
  await submit(page)
  expect(duolog('quota list')).not.toContain('analytics-1')

  // The RocketMQ client keeps its broker connection open, while the Kafka client closes idle connections.
  await open(page, 'clients?search=shipping')
  await expect(rows(page)).toHaveText([/shipping-single.*Go 4\.5\.2/])
  await button(rows(page), 'Connections').click()
  await inspectBothWidths(page, 'dialogs/connections')
  const address = await dialog(page).locator('code').first().innerText()
  await button(dialog(page), 'Disconnect').first().click()
  await submit(page)
  await expect.poll(async () => (await page.request.get(`${single.url}api/v1/clients?limit=1000`)).text()).not.toContain(`"${address}"`)
})

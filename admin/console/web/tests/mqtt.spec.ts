import { expect } from '@playwright/test'
import { inspect } from './inspect'
import { button, dialog, duolog, fill, markup, rows, single, submit, test, visit } from './lab'

test('an MQTT subscription is ended and its session deleted', async ({ page }) => {
  await visit(page, 'mqtt', 'scanner-1', single)
  await fill(page, { 'Client ID prefix': 'scanner-2' })
  await button(page.locator('main'), 'Search').click()
  await expect(rows(page)).toHaveText([/scanner-2.*Disconnected/])
  await button(page, 'Details').click()
  await expect(dialog(page)).toContainText('commands/#')
  await inspect(page, 'single/mqtt-session')
  await button(dialog(page), 'Unsubscribe').click()
  await submit(page)
  expect(duolog('mqtt session describe scanner-2')).not.toContain('commands/#')
  await button(rows(page), 'Delete').click()
  await submit(page)
  expect(duolog('mqtt session list')).not.toContain('scanner-2')
})

test('retained messages are paged, filtered and deleted', async ({ page }) => {
  await visit(page, 'mqtt/retained', markup, single)
  await button(page, 'Next page').click()
  await expect(rows(page).last()).toContainText('shelves/59')
  await expect(button(page, 'Next page')).toBeDisabled()
  await fill(page, { 'Topic filter': '+/07' })
  await button(page.locator('main'), 'Search').click()
  await expect(rows(page)).toHaveText([/shelves\/07/])
  await button(rows(page), 'Delete').click()
  await submit(page)
  expect(duolog('mqtt retained list')).not.toContain('shelves/07')
})

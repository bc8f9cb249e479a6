import { expect } from '@playwright/test'
import type { Schema } from '../src/api/client'
import { inspectBothWidths } from './inspect'
import { button, dialog, duolog, field, fill, markup, open, rows, shell, shownCommand, submit, test } from './lab'

const describe = (group: string) => JSON.parse(duolog(`group describe ${group} -o json`)) as Schema['Group']

test('offsets are reset after a dry run', async ({ page }) => {
  await open(page, 'groups/accounting')
  await button(page, 'Reset offsets').click()
  await field(page, 'Reset to').selectOption('shift')
  await fill(page, { 'Shift by': '-30', Topic: 'invoices', Partitions: '0' })
  await inspectBothWidths(page, 'dialogs/reset')
  expect(shell(await shownCommand(page))).toContain('70')
  await button(page, 'Dry run').click()
  await expect(dialog(page)).toContainText('100 → 70')
  await inspectBothWidths(page, 'dialogs/reset-review')
  expect(describe('accounting').offsets).toMatchObject([{ committed: 100 }])
  await submit(page)
  expect(describe('accounting').offsets).toMatchObject([{ committed: 70 }])
})

test('a group is paused, resumed and configured', async ({ page }) => {
  await open(page, 'groups/shipping/settings?search=retry.max')
  await button(page, 'Pause').click()
  await submit(page)
  expect(describe('shipping').paused).toBe(true)
  await button(page, 'Resume').click()
  await submit(page)
  expect(describe('shipping').paused).toBeFalsy()
  await button(page, 'Edit').click()
  await submit(page, { Value: '7' })
  expect(duolog('group config shipping')).toMatch(/retry.max\W+7/)
})

test('a group shows its conflict, the running info of its members and its dead letters', async ({ page }) => {
  await open(page, 'groups')
  await rows(page, 'tracker').getByRole('link', { name: 'Subscriptions differ' }).click()
  await expect(rows(page)).toHaveText([/parcels\.v1Conflict.*paid.*tracker-paid/, /parcels\.v1Conflict.*shipped.*tracker-shipped/])

  await open(page, 'groups/analytics/subscriptions')
  await expect(rows(page)).toHaveText([/ordersAll messagesanalytics-1/])
  await page.getByRole('link', { name: 'Members' }).click()
  await button(page, 'Running info').click()
  await expect(dialog(page)).toContainText('0, 1, 2, 3, 4, 5')

  await open(page, 'groups/billing/members')
  await expect(page.locator('.stat').first()).toHaveText('TypeRocketMQ')
  await button(page, 'Running info').click()
  await expect(dialog(page).getByRole('region', { name: 'Assigned queues' }).getByRole('link', { name: 'payments' })).toHaveCount(3)
  await inspectBothWidths(page, 'dialogs/running-info')
  await button(page, 'Close').click()
  await page.locator('a.stat', { hasText: 'Dead letters' }).click()
  await expect(page).toHaveURL(/#\/dlq\/billing$/)
})

test('a group whose name is markup is opened and deleted', async ({ page }) => {
  await open(page, 'groups')
  await page.getByRole('link', { name: markup }).click()
  await expect(page.locator('h1')).toHaveText(markup)
  await expect(rows(page, 'unusual')).toBeVisible()
  await button(page, 'Delete').click()
  await submit(page)
  expect(duolog('group list')).not.toContain('stored')
})

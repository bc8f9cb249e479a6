// Operator actions on delayed messages, dead letters and transactions.
import { expect } from '@playwright/test'
import { button, dialog, duolog, fill, open, rows, submit, test } from './lab'

const keysIn = (topic: string) => [...new Set(duolog(`tail ${topic} --follow=false -n 1000`).match(/order-\d+/g))].sort()

test('delayed messages are recalled and delivered', async ({ page }) => {
  await open(page, 'delayed?span=86400000&topic=reminders')
  await expect(page.locator('figcaption strong')).toHaveText('150')
  for (const [key, action] of [
    ['order-501', 'Recall'],
    ['order-502', 'Deliver now'],
  ] as const) {
    await fill(page, { Key: key })
    await button(page, 'Search').click()
    await expect(rows(page)).toHaveText([new RegExp(key)])
    await button(page, action).click()
    await submit(page)
  }
  await expect.poll(() => keysIn('reminders')).toEqual(['order-502'])
  await button(page, 'Deliver all now').click()
  await submit(page, { 'Type reminders to confirm': 'reminders' })
  await expect.poll(() => keysIn('reminders')).toHaveLength(149)
  expect(keysIn('reminders')).not.toContain('order-501')
})

test('dead letters are redriven', async ({ page }) => {
  duolog('topic create review')
  duolog('topic create selected')
  await open(page, 'dlq/billing')
  await rows(page, 'order-45').first().getByRole('link').first().click()
  await expect(dialog(page)).toContainText('region')
  await button(page, 'Close').click()
  await rows(page, 'order-45').first().getByRole('checkbox').check()
  await button(page, 'Redrive selected (1)').click()
  await submit(page, { Topic: 'review' })
  expect(keysIn('review')).toEqual(['order-45'])
  await button(page, 'Select all').click()
  await expect(rows(page).getByRole('checkbox', { checked: true })).toHaveCount(3)
  await button(page, 'Redrive selected (3)').click()
  await submit(page, { Topic: 'selected' })
  expect(keysIn('selected')).toEqual(['order-42', 'order-45', 'order-48'])
  await button(page, 'Redrive all').click()
  await submit(page, { Topic: 'review' })
  expect(keysIn('review')).toEqual(['order-42', 'order-45', 'order-48'])
  await expect(page.getByText('No dead letters')).toBeVisible()
})

test('Kafka and RocketMQ transactions are resolved', async ({ page }) => {
  await open(page, 'transactions')
  for (const [name, action] of [
    ['order-801', 'Roll back'],
    ['order-802', 'Commit'],
    ['ledger-writer', 'Abort'],
  ] as const) {
    await button(rows(page, name), action).click()
    await submit(page)
    await expect(rows(page, name)).toHaveCount(0)
  }
  expect(keysIn('refunds')).toEqual(['order-802'])
  expect(duolog('txn describe ledger-writer')).toContain('Empty')
})

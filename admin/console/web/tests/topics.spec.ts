import { expect } from '@playwright/test'
import { inspectBothWidths } from './inspect'
import { button, dialog, duolog, field, fill, open, rows, submit, test } from './lab'

test('a topic is created, changed, cloned, purged and deleted', async ({ page }) => {
  await open(page, 'topics')
  await button(page, 'Create topic').click()
  await fill(page, { 'Topic name': 'orders', 'Partitions (queues)': '2', 'Retention in hours': '48' })
  await button(page, 'Create').click()
  await expect(dialog(page).getByRole('alert')).toContainText('exists')
  await inspectBothWidths(page, 'dialogs/create-topic')
  await submit(page, { 'Topic name': 'parcels' })
  expect(duolog('topic config parcels')).toContain('172800000')

  await button(page, 'Clone').click()
  await submit(page, { 'Topic name': 'letters' })
  expect(duolog('topic config letters')).toContain('172800000')

  await open(page, 'topics/parcels/settings')
  await field(page, 'Hide defaults').check()
  await button(rows(page, /^retention.ms/), 'Edit').click()
  await submit(page, { Value: '99000000' })
  expect(duolog('topic config parcels')).toContain('99000000')
  await button(page, 'Reset').click()
  await submit(page)
  expect(duolog('topic config parcels')).not.toContain('99000000')

  duolog('produce parcels first second --partition 0')
  await open(page, 'topics/parcels/partitions')
  await button(page, 'Add partitions').click()
  await submit(page, { 'Total partitions': '3' })
  await expect(rows(page)).toHaveCount(3)
  await button(rows(page).first(), 'Purge').click()
  await submit(page, { 'Delete messages below this offset': '1', 'Type parcels to confirm': 'parcels' })
  expect(duolog('tail parcels --follow=false').match(/first|second/g)).toEqual(['second'])
  await button(page, 'Purge').first().click()
  await submit(page, { 'Type parcels to confirm': 'parcels' })
  expect(duolog('tail parcels --follow=false')).not.toContain('second')

  await button(page, 'Delete').click()
  await expect(button(dialog(page), 'Delete')).toBeDisabled()
  await submit(page, { 'Type parcels to confirm': 'parcels' })
  await expect(page.locator('h1')).toHaveText('Topics')
  expect(duolog('topic list')).not.toMatch(/^parcels\s/m)
})

test('the filter, sort order and page of a list persist across a reload', async ({ page, request }) => {
  await open(page, 'topics')
  for (let i = 10; i < 62; i++)
    await expect(await request.post(new URL('api/v1/topics', page.url()).href, { data: { name: `zone-${i}` } })).toBeOK()
  await field(page, 'Filter by name').pressSequentially('zone-')
  await button(page, 'Name').click()
  await expect(rows(page).first()).toContainText('zone-61')
  await button(page, 'Next').click()
  await page.reload()
  await expect(rows(page)).toHaveText([/zone-11/, /zone-10/])
})

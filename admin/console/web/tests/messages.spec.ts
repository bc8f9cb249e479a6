import { expect, type Page } from '@playwright/test'
import type { Schema } from '../src/api/client'
import { inspectBothWidths } from './inspect'
import { button, dialog, download, duolog, field, fill, markup, open, rows, shell, submit, test } from './lab'

const offsets = (page: Page) => page.locator('.row-link')
const stored = (topic: string, offset: number) =>
  [JSON.parse(duolog(`get ${topic} --offset ${offset} -o json`)) as Schema['Message']].flat()[0]!

async function search(page: Page, show: string, values: Record<string, string> = {}) {
  await field(page, 'Show').selectOption(show)
  await fill(page, values)
  await button(page, 'Search').click()
}

test('messages are paginated and searched', async ({ page }) => {
  await open(page, 'topics/invoices')
  await expect(offsets(page).first()).toHaveText('119')
  await button(page, 'Older').click()
  await expect(offsets(page).first()).toHaveText('94')
  await button(page, 'Newer').click()
  await expect(offsets(page).first()).toHaveText('119')

  await search(page, 'From offset', { Offset: '118' })
  await expect(offsets(page)).toHaveText(['118', '119'])
  await search(page, 'By key', { Key: 'order-7' })
  await expect(offsets(page)).toHaveText(['7'])
  await search(page, 'By ID', { 'Message ID': stored('invoices', 9).offsetMsgId })
  await expect(offsets(page)).toHaveText(['9'])

  const hourInShanghai = (hoursLater: number) =>
    new Date(Date.parse(stored('invoices', 0).stored) + (8 + hoursLater) * 3_600_000).toISOString().slice(0, 16)
  await search(page, 'Time range', { 'From (local time)': hourInShanghai(1) })
  await expect(page.getByText('No results match')).toBeVisible()
  await search(page, 'Time range', { 'From (local time)': hourInShanghai(-2), 'Until (exclusive)': hourInShanghai(1) })
  await expect(offsets(page).first()).toHaveText('0')
  await search(page, 'Time range', { 'From (local time)': hourInShanghai(-2), 'Until (exclusive)': hourInShanghai(-1) })
  await expect(page.getByText('No results match')).toBeVisible()

  await search(page, 'Oldest', { Contains: '李雷', 'SQL92 filter': "region = 'eu' AND TAGS = 'paid'" })
  await expect(offsets(page)).toHaveText(['36', '96'])
  await search(page, 'Oldest', { 'SQL92 filter': 'region =' })
  await expect(page.getByRole('alert')).toBeVisible()
})

test('the live tail shows produced, resent and edited messages', async ({ page }) => {
  duolog('topic create notes --partitions 1')
  await open(page, 'topics/notes')
  await button(page, 'Live tail').click()
  await expect(page.getByText('Waiting for messages')).toBeVisible()

  await button(page, 'Produce').click()
  await button(page, 'Add').click()
  await fill(dialog(page), { Key: 'note-1', Tag: 'urgent', Value: '{"text":"你好"}', Name: 'region', 'Value of region': 'eu' })
  await inspectBothWidths(page, 'dialogs/produce')
  await submit(page)
  const original = { keys: 'note-1', tag: 'urgent', body: '{"text":"你好"}', properties: { region: 'eu' } }
  expect(stored('notes', 0)).toMatchObject(original)

  await offsets(page).click()
  await expect(dialog(page).locator('pre').last()).toContainText('你好')
  await inspectBothWidths(page, 'dialogs/message')
  await button(page, 'Resend').click()
  await submit(page)
  expect(stored('notes', 1)).toMatchObject(original)

  await expect(offsets(page)).toHaveText(['1', '0'])
  await rows(page).first().getByText('note-1').click()
  await button(page, 'Edit and send').click()
  await submit(page, { Value: 'edited' })
  expect(stored('notes', 2)).toMatchObject({ ...original, body: 'edited' })
  await expect(offsets(page)).toHaveText(['2', '1', '0'])

  await button(page, 'Produce').click()
  await field(page, 'Value type').selectOption('Tombstone')
  await submit(page, { Key: 'note-1' })
  expect(stored('notes', 3).record).toMatchObject({ key: 'note-1', value: null })
  await expect(rows(page).first()).toContainText('Tombstone')
})

test('the copied command stores exactly what was typed', async ({ page, context }) => {
  await context.grantPermissions(['clipboard-read'])
  duolog('topic create pasted --partitions 1')
  await open(page, 'topics/pasted')
  await button(page, 'Produce').click()
  for (const [offset, body] of [markup, '--help  twice', `two\u202e\nlines\t\\n ${markup}`].entries()) {
    await fill(dialog(page), { Value: body })
    await button(dialog(page), 'Copy').click()
    shell(await page.evaluate(() => navigator.clipboard.readText()))
    expect(stored('pasted', offset).body).toBe(body)
  }
})

test('bodies are decoded exactly, rendered as text, and truncated', async ({ page }) => {
  for (const [offset, text] of [markup, '"id": 9007199254740993', 'ff 00 68 69', 'Only the first 64 KiB', '0 B'].entries()) {
    await open(page, `topics/unusual/messages/0/${offset}`)
    await expect(page.getByRole('region', { name: 'Value' })).toContainText(text)
    await expect(page.locator('#stored')).toHaveCount(0)
  }
})

test('a Kafka record is shown as it was written, with the chosen decoders', async ({ page }) => {
  await open(page, 'topics/unusual')
  await expect(rows(page, 'deleted')).toContainText('Tombstone')
  await expect(rows(page).first()).toContainText(/photo<U\+202E>gpj\.exe.*pay <U\+202E>0001/)
  await field(page, 'Key as').selectOption('Integer')
  await field(page, 'Value as').selectOption('Protobuf')
  await rows(page, '-42').getByRole('link').click()
  await expect(dialog(page).locator('pre')).toHaveText(['-42', '1: 150\n2: "Ann"\n3 {\n  1: 7\n}'])
  await expect(dialog(page).locator('.details').last().locator('> div')).toHaveText(['via0xff', 'vianull'])
  await expect(dialog(page)).not.toContainText(/__kafka|KEYS|MSG_REGION/)
  await inspectBothWidths(page, 'dialogs/decoders')
  await field(dialog(page), 'Key as').selectOption('Base64')
  await field(dialog(page), 'Value as').selectOption('UUID')
  await expect(dialog(page).locator('pre').first()).toHaveText('/////////9Y=')
  await expect(dialog(page)).toContainText('This decoder cannot read the data.')

  await button(page, 'Edit and send').click()
  await submit(page)
  expect(stored('unusual', 8).record).toEqual({ ...stored('unusual', 5).record, timestamp: expect.any(Number) as unknown })
})

test('exports contain the whole result with full values, and escape formulas', async ({ page }) => {
  async function records() {
    await button(page, 'Export').click()
    const lines = String(await download(page))
      .trimEnd()
      .split('\n')
    await button(page, 'Close').click()
    return lines.map((line) => JSON.parse(line) as Schema['Record'])
  }
  await open(page, 'topics/invoices?tag=paid')
  expect(await records()).toHaveLength(40)

  await open(page, 'topics/unusual')
  const unusual = await records()
  expect(unusual[0]).toMatchObject({ value: markup, headers: [{ key: markup, value: markup }] })
  expect(unusual[3]?.value?.length).toBe(300_000)
  expect(unusual[6]).toMatchObject({ key: 'deleted', value: null })

  await button(page, 'Export').click()
  await field(page, 'Format').selectOption('CSV')
  await inspectBothWidths(page, 'dialogs/export')
  expect(String(await download(page)).split('\r\n')[2]).toContain(`,"'=1+1","","{""id"":9007199254740993}",`)
  await button(page, 'Close').click()

  await rows(page, 'binary').getByRole('link').click()
  expect((await download(page, 'Download value')).toString('hex')).toBe('ff006869')
})

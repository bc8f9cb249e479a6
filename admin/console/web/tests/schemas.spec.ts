import { expect } from '@playwright/test'
import { inspectBothWidths } from './inspect'
import { button, dialog, duolog, field, fill, markup, open, rows, submit, test } from './lab'

const record = (...fields: object[]) => JSON.stringify({ type: 'record', name: 'Parcel', doc: markup, fields })
const id = { name: 'id', type: 'long' }

test('a subject is registered, extended, compared, configured and deleted', async ({ page }) => {
  await open(page, 'schemas')
  await button(page, 'Register a schema').click()
  await submit(page, { Subject: markup, Schema: record(id) })
  await expect(page.locator('h1')).toHaveText(markup)

  await button(page, 'New version').click()
  await fill(dialog(page), { Schema: record(id, { name: 'weight', type: 'int' }) })
  await button(dialog(page), 'Register').click()
  await expect(dialog(page).getByRole('alert')).toContainText('give the field a default')
  await inspectBothWidths(page, 'dialogs/register-schema')
  await submit(page, { Schema: record(id, { name: 'weight', type: 'int', default: 0 }) })
  await expect(page.locator('.line.good')).toContainText(['"name": "weight"', '"default": 0'])
  await expect(page.locator('.line.bad')).toHaveCount(0)

  await field(page, 'Version').selectOption('1')
  await expect(page.locator('main')).toContainText('No differences')
  await field(page, 'Compared with version').selectOption('2')
  await expect(page.locator('.line.bad')).toContainText(['"name": "weight"'])

  await button(page, 'Set compatibility').click()
  await field(dialog(page), 'Compatibility').selectOption('FULL')
  await submit(page)
  await expect(page.locator('.details')).toContainText('FULL')

  await button(page, 'Delete version').click()
  await submit(page)
  await expect(field(page, 'Version').locator('option')).toHaveText(['2'])
  await open(page, 'schemas?search=STORED')
  await expect(rows(page)).toContainText([markup])
  await rows(page).getByRole('link').click()
  await button(page, 'Delete version').click()
  await submit(page)
  await expect(page.locator('h1')).toHaveText('Schemas')
  expect(duolog('schema list')).not.toContain('stored')
})

test('records are decoded by their schemas', async ({ page }) => {
  await open(page, 'topics/shipments')
  await expect(rows(page)).toContainText(['{"id":9007199254740993,"carrier":"顺丰"}'])
  await rows(page).getByRole('link').click()
  const value = dialog(page).getByRole('region', { name: 'Value' })
  await expect(value).toContainText('Avro, schema 2')
  await expect(value.locator('pre')).toContainText('"id": 9007199254740993')
  await inspectBothWidths(page, 'dialogs/decoded-message')
  await field(value, 'Value as').selectOption('hex')
  await expect(value.locator('pre')).toContainText('00 00 00 00 02')
})

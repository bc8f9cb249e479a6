// Producing, editing, filtering and exporting by schema, as the administrator and as a user with one topic.
import { expect, type Page } from '@playwright/test'
import type { Schema } from '../src/api/client'
import { inspect, inspectBothWidths, phone } from './inspect'
import {
  button,
  denials,
  dialog,
  download,
  duolog,
  field,
  fill,
  loaded,
  logIn,
  markup,
  open,
  rows,
  secured,
  shell,
  shownCommand,
  submit,
  test,
} from './lab'

const cli = (args: string) => duolog(args, secured)
const stored = (topic: string, offset: number) => (JSON.parse(cli(`get ${topic} --offset ${offset} -o json`)) as Schema['Message'][])[0]!
const printed = (topic: string, offset: number) => cli(`consume ${topic} --offset ${offset} --count 1 --format '%k %v'`)
const offsets = (page: Page) => page.locator('.row-link')
const editor = (page: Page, part: string) => dialog(page).getByRole('group', { name: `${part} schema` })

const sale = JSON.stringify({
  type: 'record',
  name: 'Sale',
  doc: markup,
  fields: [
    { name: 'id', type: 'long' },
    { name: 'total', type: { type: 'bytes', logicalType: 'decimal', precision: 20, scale: 2 } },
    { name: 'at', type: { type: 'long', logicalType: 'timestamp-nanos' } },
    { name: 'seal', type: 'bytes' },
    { name: 'ref', type: ['null', 'int', 'long'] },
  ],
})
const saleOf = (total: string) =>
  `{"id":9007199254740993,"total":${total},"at":1767225600000000001,"seal":"\\u0000\\r\u0085ÿ","ref":{"long":1}}`

/** setUp creates a topic and its subjects, and logs in. The result removes the topic from the user's pages. */
async function setUp(page: Page, user: 'admin' | 'tenant', topic: string, subjects: Record<string, [string, string]>) {
  cli(`topic create ${topic} --partitions 1`)
  await logIn(page, 'admin')
  for (const [subject, [schemaType, schema]] of Object.entries(subjects)) {
    const address = `${secured.url}api/v1/registry/subjects/${subject}/versions`
    await expect(await page.request.post(address, { data: { schemaType, schema } })).toBeOK()
  }
  for (const action of user === 'tenant' ? ['read', 'write'] : []) cli(`acl add tenant ${action} topic:${topic}`)
  await logIn(page, user)
  return () => cli(`topic delete ${topic}`)
}

async function edit(page: Page, topic: string, offset: number) {
  await open(page, `topics/${topic}/messages/0/${offset}`, secured)
  await button(page, 'Edit and send').click()
  await expect(editor(page, 'Value')).toContainText(/schema \d+/)
}

for (const user of ['admin', 'tenant'] as const) {
  test(`${user} produces, edits, filters and exports Avro records`, async ({ page }) => {
    const topic = `sales-${user}`
    const denied = denials(page)
    const tearDown = await setUp(page, user, topic, { [`${topic}-key`]: ['AVRO', '"long"'], [`${topic}-value`]: ['AVRO', sale] })

    await open(page, `topics/${topic}/schemas`, secured)
    await expect(rows(page)).toHaveText([new RegExp(`${topic}-keyKeyAvro`), new RegExp(`${topic}-valueValueAvro`)])
    await expect(button(page, 'Register a schema')).toHaveCount(user === 'admin' ? 1 : 0)
    await rows(page, '-value').getByRole('link').click()
    await expect(page.locator('pre .string', { hasText: 'stored' })).toHaveText(JSON.stringify(markup))
    await expect(page.locator('pre .member').first()).toHaveText('"type":')
    await expect(page.locator('#stored')).toHaveCount(0)

    await open(page, `topics/${topic}`, secured)
    await button(page, 'Produce').click()
    await expect(field(dialog(page), 'Value')).toHaveValue(/"total": 0,[^]*"int": 0/)
    await expect(field(dialog(page), 'Key')).toHaveValue('0')
    await expect(field(editor(page, 'Value'), 'Subject').locator('option', { hasText: 'shipments' })).toHaveCount(user === 'admin' ? 1 : 0)
    await fill(dialog(page), { Key: '7', Value: saleOf('1.234') })
    await button(dialog(page), 'Send').click()
    await expect(dialog(page).getByRole('alert')).toContainText('field total: expected a number with at most 2 decimal places')
    if (user === 'admin') await inspectBothWidths(page, 'dialogs/produce-by-schema')
    await submit(page, { Value: saleOf('123456789012345678.90') })
    expect(printed(topic, 0)).toBe(`7 ${saleOf('123456789012345678.90')}`)

    await edit(page, topic, 0)
    await submit(page)
    expect(stored(topic, 1).record).toMatchObject({ key: stored(topic, 0).record!.key, value: stored(topic, 0).record!.value })
    await edit(page, topic, 0)
    await submit(page, { Value: (await field(dialog(page), 'Value').inputValue()).replace('123456789012345678.90', '99.5') })
    expect(printed(topic, 2)).toBe(`7 ${saleOf('99.50')}`)

    cli(`produce ${topic} 'not a sale'`)
    await open(page, `topics/${topic}`, secured)
    await fill(page, { Contains: '99.50' })
    await button(page, 'Search').click()
    await expect(offsets(page)).toHaveText(['2'])
    await fill(page, { Contains: '', 'Field filter': 'value.total > 100 AND key = 7' })
    await button(page, 'Search').click()
    await expect(offsets(page)).toHaveText(['1', '0'])
    await expect(page.locator('.notice')).toContainText(/cannot be decoded: 1\..*offset 3: value: the data has no schema/)
    if (user === 'admin') await inspectBothWidths(page, 'admin/field-filter')

    await button(page, 'Export').click()
    const lines = async () =>
      String(await download(page))
        .trimEnd()
        .split('\n')
    expect(await lines()).toEqual([
      expect.stringContaining('"data":{"id":9007199254740993,"total":123456789012345678.90'),
      expect.stringContaining('"offset":1'),
      expect.stringContaining('"undecodable":"value: the data has no schema'),
    ])
    await field(dialog(page), 'Include messages that cannot be decoded, with the reason').uncheck()
    await field(dialog(page), 'Format').selectOption('CSV')
    expect(await lines()).toEqual([
      expect.stringContaining('decodedValue'),
      ...Array<unknown>(2).fill(expect.stringContaining('""total"":1234')),
    ])
    expect(denied).toEqual([])
    tearDown()
  })
}

test('a Protobuf message, a version and a JSON Schema are chosen', async ({ page }) => {
  const proto = (more: string) =>
    `syntax = "proto3"; package shop; message Ping { string message = 1; } message Scan { uint64 id = 1; bytes code = 2; ${more} }`
  await setUp(page, 'admin', 'scans', {
    'scans-value': ['PROTOBUF', proto('')],
    'scans-Note': ['JSON', '{"type":"object","properties":{"count":{"type":"integer"}}}'],
  })
  const next = { schemaType: 'PROTOBUF', schema: proto('bool late = 3;') }
  await expect(await page.request.post(`${secured.url}api/v1/registry/subjects/scans-value/versions`, { data: next })).toBeOK()
  await open(page, 'schemas/scans-value', secured)
  await expect(page.locator('pre').first().locator('.member')).toHaveText(['syntax', 'package', 'message', 'message'])
  await expect(page.locator('.line.good .scalar')).toHaveText('bool')
  await inspect(page, 'admin/protobuf-subject')

  await open(page, 'topics/scans', secured)
  await button(page, 'Produce').click()
  const value = field(dialog(page), 'Value')
  await field(dialog(page), 'Protobuf message').selectOption('shop.Scan')
  await expect(value).toHaveValue(/"late": false/)
  await value.fill('{"id": "18446744073709551615", "code": "AP8="}')
  await field(dialog(page), 'Version').selectOption('1')
  await field(dialog(page), 'Protobuf message').selectOption('shop.Scan')
  await loaded(page)
  expect(await shownCommand(page)).toContain("--value-schema 'scans-value@1#shop.Scan'")
  await submit(page)
  expect(printed('scans', 0)).toBe(' {"id":"18446744073709551615","code":"AP8="}')

  await edit(page, 'scans', 0)
  await expect(field(dialog(page), 'Protobuf message')).toHaveValue('shop.Scan')
  await submit(page, { Value: (await value.inputValue()).replace('615', '614') })
  expect(printed('scans', 1)).toBe(' {"id":"18446744073709551614","code":"AP8="}')
  expect(stored('scans', 1).decoded?.value?.schemaId).toBe(stored('scans', 0).decoded?.value?.schemaId)

  await button(page, 'Produce').click()
  await field(dialog(page), 'Subject').selectOption('scans-Note')
  await expect(value).toHaveValue(/"count": 0/)
  await value.fill('{"count": "many"}')
  await button(dialog(page), 'Send').click()
  await expect(dialog(page).getByRole('alert')).toContainText('/count')
  await button(dialog(page), 'Insert template').click()
  await submit(page)
  expect(printed('scans', 2)).toBe(' {"count":0}')
})

test('the equivalent command encodes by the schema', async ({ page }) => {
  duolog('topic create pasted-shipments --partitions 1')
  await open(page, 'topics/pasted-shipments')
  await button(page, 'Produce').click()
  await expect(field(dialog(page), 'Value type')).toContainText('JSON with a schema')
  await field(dialog(page), 'Value type').selectOption('schema')
  await field(dialog(page), 'Subject').selectOption('shipments-value')
  await expect(field(dialog(page), 'Value')).toHaveValue(/carrier/)
  shell(await shownCommand(page))
  expect(duolog('consume pasted-shipments --exit-at-end')).toBe('{"id":0,"carrier":""}\n')
})

test.describe('zh-CN, dark, on a phone', () => {
  test.use({ locale: 'zh-CN', colorScheme: 'dark', viewport: phone })

  test('the filters are collapsed, and a decoded record can be edited', async ({ page }) => {
    await open(page, 'topics/shipments')
    await expect(offsets(page)).toBeInViewport()
    await inspect(page, 'single/collapsed-filters', { axe: false })
    await button(page, '过滤条件').click()
    await expect(field(page, '字段过滤')).toBeVisible()
    await offsets(page).click()
    await dialog(page).getByRole('button', { name: '编辑' }).click()
    await expect(button(dialog(page), '插入模板')).toBeEnabled()
    await inspect(page, 'dialogs/edit-by-schema-zh-CN')
  })
})

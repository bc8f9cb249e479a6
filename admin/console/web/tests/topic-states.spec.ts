// Shards and pins, read-only topics, protocols and addresses.
import { expect } from '@playwright/test'
import type { Schema } from '../src/api/client'
import { inspect, inspectBothWidths } from './inspect'
import {
  button,
  denials,
  dialog,
  duolog,
  field,
  loaded,
  logIn,
  open,
  rows,
  secured,
  single,
  submit,
  test,
  three,
  visit,
  type Node,
} from './lab'

const pin = 'Pin the partition, so that the balancer does not move it'
const placement = (topic: string, node: Node) =>
  (JSON.parse(duolog(`partition list ${topic} -o json`, node)) as Schema['PartitionPlacement'][])[0]!

test('a move pins its partition only when asked', async ({ page, request }) => {
  const [node] = three
  duolog('topic create moved --partitions 1', node)
  const home = placement('moved', node).shard
  const { shards } = (await (await request.get(`${node.url}api/v1/cluster`)).json()) as Schema['Cluster']
  const other = shards.find(({ name }) => name !== home)!.name
  await visit(page, 'topics/moved/partitions', home, node)

  await button(page, 'Move').click()
  const target = field(dialog(page), 'Target shard')
  await expect(target.locator('option', { hasText: 'current' })).toHaveText(new RegExp(`^${home}, led by node \\d \\(current\\)$`))
  await expect(button(dialog(page), 'Move')).toBeDisabled()
  await target.selectOption(home)
  await expect(dialog(page)).toContainText('already in this shard')
  await expect(button(dialog(page), 'Move')).toBeDisabled()
  await target.selectOption(other)
  await inspectBothWidths(page, 'dialogs/move')
  await submit(page)
  await expect.poll(() => placement('moved', node)).toMatchObject({ shard: other, pinned: false })

  await button(page, 'Move').click()
  await target.selectOption(home)
  await field(dialog(page), pin).check()
  await submit(page)
  await expect(page.locator('td[data-label=Shard]')).toHaveText(`${home} Pinned`)
  await inspectBothWidths(page, 'three/pinned')
})

test('the administrator pins and unpins, and the restricted user is offered neither', async ({ page }) => {
  const denied = denials(page)
  const route = 'topics/parcels.v1/partitions'
  const { shard } = placement('parcels.v1', secured)
  await logIn(page, 'admin')
  await visit(page, route, shard, secured)
  await button(page, 'Move').click()
  await field(dialog(page), 'Target shard').selectOption(shard)
  await field(dialog(page), pin).check()
  await expect(button(dialog(page), 'Pin')).toBeEnabled()
  await submit(page)
  expect(placement('parcels.v1', secured).pinned).toBe(true)

  await logIn(page, 'tenant')
  await visit(page, route, '1 / 1', secured)
  await expect(rows(page).getByRole('button')).toHaveText([])
  await expect(page.locator('td[data-label=Shard]')).toHaveCount(0)

  await logIn(page, 'admin')
  await open(page, route, secured)
  await button(page, 'Unpin').click()
  await submit(page)
  expect(placement('parcels.v1', secured).pinned).toBe(false)
  await expect(rows(page).getByRole('button')).toHaveText(['Move', 'Purge'])
  expect(denied).toEqual([])
})

test('before an upgrade is finalized, the move dialog asks for the pin', async ({ page }) => {
  await page.route('**/api/v1/upgrade', (route) => route.fulfill({ json: { featureLevel: 13 } }))
  await open(page, 'topics/invoices/partitions')
  await button(page, 'Move').click()
  await expect(dialog(page)).toContainText('Select the checkbox above.')
  await field(dialog(page), pin).check()
  await expect(dialog(page)).not.toContainText('Select the checkbox above.')
})

test('a mirrored topic is marked, and offers no action that it would refuse', async ({ page }) => {
  const denied = denials(page)
  duolog('topic create copied --partitions 1')
  duolog('produce copied first')
  duolog(`mirror create copies --from-kafka ${single.kafka} --topic copied --no-acls --no-quotas`, secured)
  for (const action of ['read', 'write']) duolog(`acl add tenant ${action} topic:copied`, secured)
  await expect.poll(() => duolog('topic list', secured)).toMatch(/^copied\s+1\s+1\s/m)

  for (const [user, actions] of [
    ['admin', ['Clone', 'Delete']],
    ['tenant', []],
  ] as const) {
    await logIn(page, user)
    await open(page, 'topics?search=copied', secured)
    await expect(rows(page)).toContainText(['Read-only mirror'])
    await visit(page, 'topics/copied/partitions', 'A mirror copies this topic', secured)
    await expect(page.locator('main').getByRole('button')).toHaveText([...actions])
    await expect(page.getByRole('link', { name: 'Open the mirror copies' })).toHaveCount(user === 'admin' ? 1 : 0)
    await visit(page, 'topics/copied/messages/0/0', 'first', secured)
    await expect(page.getByRole('button', { name: /Produce|Resend|Edit and send/ })).toHaveCount(0)
    await inspect(page, `${user}/mirrored-topic`, { axe: user === 'admin' })
  }
  expect(denied).toEqual([])

  duolog('mirror failover copies', secured)
  await expect(button(page, 'Produce')).toBeVisible()
  await expect(page.locator('main')).not.toContainText('Read-only')
  duolog('topic delete copied', secured)
})

test('each message shows its protocol', async ({ page }) => {
  for (const [topic, protocol] of Object.entries({ mqtt: 'MQTT', invoices: 'Kafka', payments: 'RocketMQ' })) {
    await open(page, `topics/${topic}`)
    await expect(page.locator('td[data-label=Protocol]').first()).toHaveText(protocol)
  }
})

test('the overview lists the address of every service', async ({ page, request }) => {
  await open(page, '')
  const card = page.getByRole('region', { name: 'Connect a client' })
  const address = (name: string) => card.getByRole('group', { name }).locator('code')
  await expect(address('Kafka bootstrap server')).toHaveText(single.kafka)
  await expect(address('RocketMQ gRPC endpoint')).toHaveText(/^127/)
  await expect(address('MQTT broker')).toHaveText(/^mqtt:\/\/127/)
  expect(await (await request.get(`${await address('Schema registry URL').innerText()}/subjects`)).json()).toContain('shipments-value')

  const secure = { listener: 'OUTSIDE', address: 'broker.example:443', tls: true, sasl: true, webSocket: false }
  const addresses: Schema['ClientAddress'][] = [
    { ...secure, service: 'kafka' },
    { ...secure, service: 'mqtt', webSocket: true },
    { ...secure, service: 'registry', sasl: false },
  ]
  await page.route('**/api/v1/session', async (route) =>
    route.fulfill({ json: { ...((await (await route.fetch()).json()) as object), addresses } }),
  )
  await open(page, '')
  await expect(card.getByRole('group')).toHaveText([/TLSSASLbroker/, /TLSLogin requiredwss:\/\/broker/, /TLShttps:\/\/broker/])
  await loaded(page)
  await inspectBothWidths(page, 'single/secure-addresses')
})

import { expect } from '@playwright/test'
import { inspect } from './inspect'
import { button, dialog, duolog, field, fill, single, submit, test, three, visit } from './lab'

test('a mirror is checked, created, failed over and deleted', async ({ page }) => {
  duolog('topic create mirrored-orders', three[0])
  await visit(page, 'mirrors', 'No mirrors', single)
  await button(page, 'Create a mirror').click()
  await fill(dialog(page), { Name: 'old', 'Source addresses': three[0].kafka, 'Topic pattern': 'mirrored-.*' })
  await field(dialog(page), 'Copy ACLs and quotas').uncheck()
  await button(dialog(page), 'Check the source').click()
  await expect(dialog(page)).toContainText('mirrored-orders')
  await submit(page)
  // Until the copy has caught up, a finding names the topic too.
  const topic = page.getByRole('region', { name: 'Topics' }).getByRole('row').filter({ hasText: 'mirrored-orders' })
  await expect(topic).toContainText('Mirroring', { timeout: 30_000 })
  await inspect(page, 'single/mirror')
  await button(page, 'Fail over').click()
  await submit(page, { 'Type old to confirm': 'old' })
  await expect(topic).toContainText('Promoted', { timeout: 30_000 })
  await button(page, 'Delete').click()
  await submit(page, { 'Type old to confirm': 'old' })
  expect(duolog('mirror list')).not.toContain('old')
})

import { expect } from '@playwright/test'
import { inspect, phone } from './inspect'
import { button, dialog, field, loaded, open, test } from './lab'

test('keyboard navigation opens a topic and its dialog', async ({ page }) => {
  await open(page, '')
  await page.keyboard.press('Control+k')
  await page.keyboard.type('invoi')
  await loaded(page)
  await inspect(page, 'dialogs/palette')
  await page.keyboard.press('Enter')
  await expect(page.locator('h1')).toHaveText('invoices')
  await loaded(page)
  for (const key of ['Tab', 'Tab', 'Enter']) await page.keyboard.press(key)
  await expect(field(dialog(page), 'Key')).toBeFocused()
  await page.keyboard.press('Escape')
  await expect(button(page, 'Produce')).toBeFocused()
})

test('the phone menu changes page, theme and language, which persist across a reload', async ({ page }) => {
  await page.setViewportSize(phone)
  await open(page, 'nowhere')
  await expect(page.locator('h1')).toHaveText('Unknown page')
  await button(page, 'Menu').click()
  await field(page, 'Theme').selectOption('dark')
  await field(page, 'Language').selectOption('zh-CN')
  await inspect(page, 'dialogs/menu')
  await page.getByRole('link', { name: '集群' }).click()
  await expect(page.getByRole('navigation')).toBeHidden()
  await page.reload()
  await expect(page.locator('h1')).toHaveText('集群')
  await expect(page.locator('html')).toHaveCSS('color-scheme', 'dark')
})

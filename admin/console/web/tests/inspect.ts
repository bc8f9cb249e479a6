import { AxeBuilder } from '@axe-core/playwright'
import { expect, type Page } from '@playwright/test'

/** layoutProblems runs in the browser. It finds text and controls that overflow, are clipped, or overlap. */
export function layoutProblems() {
  const tolerance = 2
  const root = document.querySelector('dialog') ?? document.documentElement
  const problems = root.scrollWidth > root.clientWidth ? ['the page scrolls horizontally'] : []
  const pieces: { node: Node; name: string; rect: DOMRect }[] = []

  // These elements scroll or truncate by design, so each counts as one box.
  const boxes = 'input, select, textarea, button, svg, pre, .copyable code, .preview code'
  function collect(node: Node) {
    const name = node.textContent?.trim().slice(0, 40)
    if (node instanceof Text && name) {
      const range = new Range()
      range.selectNode(node)
      for (const rect of range.getClientRects()) pieces.push({ node, name, rect })
    }
    if (
      !(node instanceof Element) ||
      node.matches('.visually-hidden, .toast, noscript, details:not([open]) > small') ||
      getComputedStyle(node).display === 'none'
    )
      return
    if (node.matches(boxes)) pieces.push({ node, name: name || node.tagName, rect: node.getBoundingClientRect() })
    else node.childNodes.forEach(collect)
    const clips = node.matches('button') || (!node.matches(boxes) && getComputedStyle(node).overflow !== 'visible')
    if (clips && node.scrollWidth > node.clientWidth + tolerance) problems.push(`"${name}" is cut off`)
  }
  scrollTo(0, 0) // otherwise sticky headings overlap rows
  collect(root)

  for (const [i, { node, name, rect }] of pieces.entries()) {
    for (const selector of ['td, th', '.card, .stat, .sidebar, dialog, body']) {
      const box = node.parentElement?.closest(selector)?.getBoundingClientRect()
      if (box && (rect.left < box.left - tolerance || rect.right > box.right + tolerance)) problems.push(`"${name}" overflows`)
    }
    for (const other of pieces.slice(0, i)) {
      const width = Math.min(rect.right, other.rect.right) - Math.max(rect.left, other.rect.left)
      const height = Math.min(rect.bottom, other.rect.bottom) - Math.max(rect.top, other.rect.top)
      if (other.node !== node && width > tolerance && height > 2 * tolerance) problems.push(`"${name}" overlaps "${other.name}"`)
    }
  }
  return problems.slice(0, 10)
}

/** inspect saves a screenshot and checks the layout and, if axe is set, accessibility. */
export async function inspect(page: Page, name: string, { axe = true } = {}) {
  await page.evaluate(() => new Promise((painted) => requestAnimationFrame(() => requestAnimationFrame(painted))))
  expect.soft(await page.evaluate(layoutProblems), `layout of ${name}`).toEqual([])
  await page.screenshot({
    path: `../../../bin/screenshots/${name}.png`,
    fullPage: (await page.locator('dialog').count()) === 0,
    caret: 'initial',
  })
  if (!axe) return

  // axe reads the page in several steps, so the page must not refresh meanwhile. A hidden tab does not poll.
  await page.evaluate(() => void Object.defineProperty(document, 'hidden', { value: true, configurable: true }))
  const { violations } = await new AxeBuilder({ page })
    .setLegacyMode()
    .options({ resultTypes: ['violations'], preload: false })
    .analyze()
  await page.evaluate(() => Reflect.deleteProperty(document, 'hidden'))
  const serious = violations.filter(({ impact }) => impact === 'serious' || impact === 'critical')
  expect
    .soft(
      serious.map(({ id, nodes }) => `${id}: ${nodes[0]?.html} ${nodes[0]?.failureSummary}`),
      `accessibility of ${name}`,
    )
    .toEqual([])
}

export const desktop = { width: 1280, height: 800 }
export const phone = { width: 390, height: 844 }

export async function inspectBothWidths(page: Page, name: string, axeAt = desktop) {
  for (const size of [phone, desktop]) {
    await page.setViewportSize(size)
    await inspect(page, `${name}-${size.width}`, { axe: size === axeAt })
  }
}

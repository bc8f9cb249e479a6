// Runs the displayed commands of a logged-in user as printed, with and without a listener that authenticates.
import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { createInterface } from 'node:readline'
import { expect } from '@playwright/test'
import { binary, button, dialog, duolog, fill, open, password, shell, shownCommand, test } from './lab'

for (const listener of ['SASL_PLAINTEXT', 'OTHER']) {
  test(`commands run as printed beside the listener ${listener}`, async ({ page }) => {
    const dir = mkdtempSync(`${tmpdir()}/duolog-`)
    const protocols = `OTHER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT`
    const listeners = ['PLAINTEXT', listener, 'HTTP'].map((name) => `${name}://127.0.0.1:0`).join(',')
    const settings = [`--listeners=${listeners}`, `--listener-security-protocol-map=${protocols}`, '--log-disk-high-watermark=100']
    const child = spawn(binary, ['start', `--data-dir=${dir}/data`, ...settings], { stdio: ['ignore', 'pipe', 'ignore'] })
    const exited = new Promise((resolve) => child.on('exit', resolve))
    try {
      let ready = ''
      for await (ready of createInterface(child.stdout)) if (ready.startsWith('ready ')) break
      const address = (name: string) => new RegExp(` ${name}=(\\S+)`).exec(ready)?.[1] ?? ''
      const node = { url: `http://${address('HTTP')}/`, kafka: address('PLAINTEXT'), pid: 0 }
      shell(`echo ${password} | duolog user add "o'brien" --password-file - -b ${node.kafka}`)
      await expect(await page.request.post(`${node.url}api/v1/session`, { data: { user: "o'brien", password } })).toBeOK()

      // The current profile belongs to another cluster.
      const environment = `export XDG_CONFIG_HOME=${dir} DUOLOG_PROFILE= DUOLOG_LOGIN_PASSWORD=${password};`
      shell(`${environment} duolog profile set other -b 127.0.0.1:1 --tls`)
      duolog('topic create orders --partitions 1', node)
      await open(page, 'topics/orders', node)
      await button(page, 'Produce').click()
      await fill(dialog(page), { Value: "it's $(paid)" })
      const command = await shownCommand(page)
      expect(command.includes('--login')).toBe(listener === 'SASL_PLAINTEXT')
      shell(`${environment} ${command}`)
      expect(duolog('consume orders --exit-at-end', node)).toBe("it's $(paid)\n")
    } finally {
      child.kill()
      await exited
      rmSync(dir, { recursive: true })
    }
  })
}

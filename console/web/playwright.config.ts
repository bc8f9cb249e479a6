import { defineConfig } from '@playwright/test'

// `make console-test` starts the clusters and then these tests. Timeouts only end a test that hangs: no test asserts how long something takes.
export default defineConfig({
  testDir: 'tests',
  outputDir: '../../bin/browser-failures',
  reporter: 'list',
  workers: 1,
  forbidOnly: true,
  timeout: 1_200_000,
  expect: { timeout: 90_000 },
  use: {
    actionTimeout: 90_000,
    locale: 'en',
    timezoneId: 'Asia/Shanghai', // not UTC, so that a missing conversion shows
    viewport: { width: 1280, height: 800 },
    screenshot: 'only-on-failure',
    launchOptions: {
      executablePath: process.env.CHROMIUM,
      args: ['--disable-gpu', '--disable-quic', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'],
    },
  },
  // The tours see the data as the shop wrote it, and the other tests then change it.
  projects: [
    { name: 'tour', testMatch: 'tour.spec.ts' },
    { name: 'use', testIgnore: 'tour.spec.ts' },
  ],
})

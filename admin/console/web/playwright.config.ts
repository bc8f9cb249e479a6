import { defineConfig } from '@playwright/test'

// `make console-test` starts the clusters and runs these tests. Timeouts only catch hangs: no test asserts a duration.
export default defineConfig({
  testDir: 'tests',
  outputDir: '../../../bin/browser-failures',
  reporter: 'list',
  workers: 1,
  forbidOnly: true,
  timeout: 1_200_000,
  expect: { timeout: 90_000 },
  use: {
    actionTimeout: 90_000,
    locale: 'en',
    timezoneId: 'Asia/Shanghai', // not UTC, to expose missing time zone conversions
    viewport: { width: 1280, height: 800 },
    screenshot: 'only-on-failure',
    launchOptions: {
      executablePath: process.env.CHROMIUM,
      args: ['--disable-gpu', '--disable-quic', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'],
    },
  },
  // The tour runs first, on the unmodified demo data; the other tests change that data.
  projects: [
    { name: 'tour', testMatch: 'tour.spec.ts' },
    { name: 'use', testIgnore: 'tour.spec.ts' },
  ],
})

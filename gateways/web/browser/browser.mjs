// The browser of the tests, and where they put its pictures.
import { execFileSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { chromium } from 'playwright-core'

export const pictures = process.env.PICTURES ?? '../../../bin/page'

function browserPath() {
  if (process.env.CHROMIUM) return process.env.CHROMIUM
  try {
    return execFileSync('sh', ['-c', 'command -v chromium || command -v chromium-browser || command -v google-chrome'], { encoding: 'utf8' }).trim()
  } catch {
    throw new Error('no chromium on PATH: install it, or set CHROMIUM to its path')
  }
}

export function launch(...args) {
  mkdirSync(pictures, { recursive: true })
  return chromium.launch({ executablePath: browserPath(), args: ['--disable-gpu', ...args], timeout: 60_000 })
}

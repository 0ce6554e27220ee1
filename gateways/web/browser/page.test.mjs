// Drives the page of a playground in a real browser. `make browser` runs it.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { createServer } from 'node:http'
import { after, before, test } from 'node:test'
import { launch, pictures } from './browser.mjs'

let playground, browser, where
const errors = []

before(async () => {
  playground = spawn('../../../bin/countinghouse', ['playground', '-o', 'json', '--rate', '200'], { stdio: ['ignore', 'pipe', 'inherit'] })
  const line = await new Promise((found, failed) => {
    let text = ''
    playground.stdout.on('data', d => { text += d; if (text.includes('\n')) found(text) })
    playground.on('exit', code => failed(new Error(`the playground ended with ${code}`)))
  })
  where = JSON.parse(line)
  browser = await launch()
}, { timeout: 120_000 })

after(async () => {
  await browser?.close()
  playground?.kill('SIGINT')
  if (playground?.exitCode === null) await new Promise(ended => playground.on('exit', ended))
}, { timeout: 60_000 })

async function open(options) {
  const page = await browser.newPage(options)
  page.setDefaultTimeout(30_000)
  page.on('pageerror', e => errors.push(String(e)))
  page.on('console', m => m.type() === 'error' && errors.push(m.text()))
  await page.goto(where.page)
  await page.waitForSelector('#link.live')
  await page.waitForSelector('#book .bids tr')
  await page.waitForSelector('#tape tbody tr')
  assert.match(await page.textContent('#tape tbody small'), /^trade [1-9]\d*$/)
  return page
}

test('it fits a laptop and a phone, in light and dark', async () => {
  for (const [name, options] of Object.entries({
    laptop: { viewport: { width: 1280, height: 800 }, colorScheme: 'light' },
    dark: { viewport: { width: 1440, height: 900 }, colorScheme: 'dark' },
    tablet: { viewport: { width: 820, height: 1180 }, colorScheme: 'light' },
    phone: { viewport: { width: 360, height: 740 }, isMobile: true, hasTouch: true, colorScheme: 'dark' },
  })) {
    const page = await open(options)
    const { wide, room } = await page.evaluate(() => ({ wide: document.documentElement.scrollWidth, room: innerWidth }))
    assert.ok(wide <= room, `${name}: the page is ${wide} wide, the screen ${room}`)
    const cut = await page.$$eval('td, th, h2, li b', all => all.filter(e => e.scrollWidth > e.clientWidth + 1 && e.clientWidth > 0).map(e => e.textContent))
    assert.deepEqual(cut, [], `${name}: texts do not fit`)
    await page.waitForFunction(() => /\d/.test(document.querySelector('#instruments td.wide').textContent))
    const clipped = await page.evaluate(() => {
      const id = '687194767360001' // of the ten thousandth instrument
      document.querySelector('#tape td button').textContent = document.querySelector('#life input').value = id
      return [...document.querySelectorAll('section, input')].filter(e => e.scrollWidth > e.clientWidth).map(e => e.id || e.name)
    })
    assert.deepEqual(clipped, [], `${name}: an order's number is clipped`)
    await page.screenshot({ path: `${pictures}/${name}.png`, fullPage: true })
    await page.close()
  }
  assert.deepEqual(errors, [])
})

test('the keyboard reaches everything, and what others notice is confirmed', async () => {
  const page = await open({ viewport: { width: 1280, height: 800 } })
  await page.keyboard.press('2')
  await page.waitForFunction(() => document.querySelector('#chart .name').textContent === 'IC2501')
  await page.focus('#halt')
  await page.keyboard.press('Enter')
  await page.waitForSelector('#ask[open]')
  await page.keyboard.press('Enter') // the first button leaves it
  await page.waitForSelector('#ask:not([open])', { state: 'attached' })
  assert.match(await (await fetch(`${where.http}/v1/instruments`)).text(), /"IC2501".*?"halted": ?false/)
  await page.focus('#halt')
  await page.keyboard.press('Enter')
  await page.keyboard.press('Tab')
  await page.keyboard.press('Enter')
  await page.waitForSelector('#instruments tr.halted')
  assert.equal(await page.textContent('#halt'), 'Resume IC2501')
  await page.click('#halt')
  await page.click('#ask [value=yes]')
  await page.waitForSelector('#instruments tr.halted', { state: 'detached' })
  await page.keyboard.press('/')
  assert.equal(await page.evaluate(() => document.activeElement.name), 'order')
  await page.close()
})

test('an order lives, and an account cancels', async () => {
  const page = await open({ viewport: { width: 1280, height: 800 } })
  const order = { instrument: 'IF2501', account: where.account, side: 'SIDE_BUY', offset: 'OFFSET_OPEN', price: '3600', volume: 3 }
  const answer = await (await fetch(`${where.http}/v1/orders`, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(order) })).json()
  await page.route('**/watch/orders/**', route => route.fulfill({ status: 404, json: { message: 'nothing is stored' } }), { times: 1 }) // a shard that lags
  await page.fill('#life input', answer.orderId)
  await page.keyboard.press('Enter')
  await page.waitForFunction(() => document.querySelector('#life ol').textContent.includes('came in: 3 at 3600.0'))
  await page.fill('#account input', String(where.account))
  await page.keyboard.press('Enter')
  await page.waitForFunction(() => document.querySelector('#account .holdings').textContent.includes('3,600.0'))
  await page.click('#cancelall')
  await page.click('#ask [value=yes]')
  await page.waitForFunction(() => document.querySelector('#account .answer').textContent === 'One order was cancelled.')
  await page.click('#stopaccount')
  await page.click('#ask [value=yes]')
  await page.waitForFunction(() => document.querySelector('#stopaccount').textContent.startsWith('Resume account'))
  const refused = await (await fetch(`${where.http}/v1/orders`, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(order) })).json()
  assert.equal(refused.rejectReason, 'stopped-by-operator')
  await page.click('#stopaccount')
  await page.click('#ask [value=yes]')
  await page.waitForFunction(() => document.querySelector('#stopaccount').textContent.startsWith('Stop account'))
  await page.close()
})

const shows = (page, selector, hasText) => page.locator(selector, { hasText }).waitFor()
const liveOrders = async () => (await (await fetch(`${where.http}/v1/accounts/${where.account}/orders`)).json()).orders

async function trade(page, side, fields) {
  for (const [name, value] of Object.entries({ account: String(where.account), ...fields })) {
    await page[['kind', 'effect'].includes(name) ? 'selectOption' : 'fill'](`#ticket [name=${name}]`, value)
  }
  await page.click(`#ticket .${side}`)
  await page.click('#ask [value=yes]')
}

test('the ticket trades, and an order is found by its client order id', async () => {
  const page = await open({ viewport: { width: 1280, height: 800 } })
  await trade(page, 'buy', { kind: 'KIND_MARKET', client: 'first' })
  await shows(page, '#ticket .answer', '1 filled at')
  await shows(page, '#mine .positions', 'IF25011 at')
  await page.fill('#life [name=order]', 'first')
  await page.keyboard.press('Enter')
  await shows(page, '#life ol', /came in: 1 at market.*client order id first/)
  await trade(page, 'buy', { client: 'first' })
  await shows(page, '#ticket .answer', 'Enter another one')
  await trade(page, 'sell', { kind: 'KIND_LIMIT', lots: '3', price: '4300', effect: 'OFFSET_REDUCE', client: '' })
  assert.match(await page.textContent('#ask'), /reduce only, today/)
  await shows(page, '#ticket .answer', '1 open, 2 cut')
  await page.locator('#mine').getByRole('button', { name: 'Cancel' }).click()
  await page.waitForSelector('#mine .orders', { state: 'hidden' })
  await trade(page, 'buy', { kind: 'KIND_LIMIT', price: '3600.1', effect: 'OFFSET_NET' })
  await shows(page, '#ticket .answer.bad', 'Rejected')
  await trade(page, 'buy', { lots: '2', price: '3600', client: '<b>a/b</b> & c' })
  await shows(page, '#mine .orders', '2 of 23,600.0<b>a/b</b> & c')
  await page.fill('#life [name=order]', '<b>a/b</b> & c')
  await page.keyboard.press('Enter')
  await shows(page, '#life ol', 'came in: 2 at 3600.0')
  await page.evaluate(() => scrollTo(0, 0))
  await page.screenshot({ path: `${pictures}/ticket.png`, fullPage: true })
  await page.locator('#mine').getByRole('button', { name: 'Cancel' }).click()
  await shows(page, '#mine .answer', 'was cancelled')
  await trade(page, 'sell', { kind: 'KIND_MARKET', lots: '5', effect: 'OFFSET_REDUCE' })
  await shows(page, '#ticket .answer', /1 filled at [\d,.]+, 4 cancelled/)
  await page.waitForSelector('#mine .positions', { state: 'hidden' })
  await page.fill('#life [name=order]', '0')
  await page.keyboard.press('Enter')
  await shows(page, '#life .answer', 'nothing is stored')
  await page.close()
})

test('an order whose answer is lost counts once, and other sites send none', async t => {
  const page = await open({ viewport: { width: 1280, height: 800 } })
  let body
  await page.route('**/v1/orders', async route => {
    body = route.request().postData()
    await route.fetch()
    await route.abort()
  }, { times: 1 })
  await trade(page, 'buy', { price: '3600' })
  await shows(page, '#ticket .answer', 'may have been executed')
  assert.ok(await page.isDisabled('#ticket .buy'))
  await page.click('#again')
  await shows(page, '#ticket .answer', '1 open')

  const site = createServer((_, answer) => answer.end('another site'))
  t.after(() => site.close())
  await new Promise(listens => site.listen(0, '127.0.0.1', listens))
  await page.goto(`http://127.0.0.1:${site.address().port}/`)
  await page.evaluate(([url, body]) => Promise.allSettled(['cors', 'no-cors'].map(mode =>
    fetch(url, { method: 'POST', mode, body, headers: { 'Content-Type': 'application/json' } }))), [`${where.http}/v1/orders`, body.replace('page-', 'site-')])
  assert.equal((await liveOrders()).length, 1)
  await page.close()
})

test('a participant is stopped, with all its accounts', async () => {
  const page = await open({ viewport: { width: 1280, height: 800 } })
  const row = page.locator('#participants tr', { hasText: 'birch' })
  await row.getByText('Stop').click()
  await page.click('#ask [value=yes]')
  await row.getByText('Resume').waitFor()
  await page.waitForFunction(() => /Stopped birch; orders cancelled: \d+/.test(document.querySelector('#participants .answer').textContent))
  await row.getByText('birch').click()
  await page.click('#participants .accounts button')
  await page.waitForFunction(() => document.querySelector('#account .answer').textContent.startsWith('Of birch'))
  await page.waitForFunction(() => document.querySelector('#stopparticipant').textContent === 'Resume birch')
  await page.click('#stopparticipant')
  await page.click('#ask [value=yes]')
  await page.waitForFunction(() => document.querySelector('#stopparticipant').textContent === 'Stop birch')
  await page.close()
})

test('it shows a killed leader, a killed exchange, and that it is old without its gateway', async () => {
  const page = await open({ viewport: { width: 1280, height: 800 } })
  const kill = name => process.kill(where.processes.find(p => p.name.endsWith(name)).pid, 'SIGKILL')
  const leader = await page.textContent('.shard .leader b')
  kill(leader)
  await page.waitForSelector(`#shards li.down b:text-is("${leader}")`)
  await page.waitForFunction(id => document.querySelector('.shard .leader b')?.textContent !== id && document.querySelector('.shard .leader'), leader)
  const exchange = await page.textContent('#exchanges .active small')
  kill(exchange)
  await page.waitForSelector('#exchanges .down')
  await page.waitForSelector('#exchanges .active')
  await page.screenshot({ path: `${pictures}/killed.png` })
  kill('gateway')
  await page.waitForSelector('#old:not([hidden])')
  assert.match(await page.textContent('#old'), /No news from the gateway/)
  await page.waitForSelector('#link.live') // it is started again, and the page comes back by itself
  await page.waitForSelector('#old', { state: 'hidden' })
  await page.close()
})

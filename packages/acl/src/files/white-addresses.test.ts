import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AddressAllowlist, addressProblem } from './white-addresses.ts'

test('the forms of RocketMQ 4, with an address inside and one outside', () => {
  const cases: readonly (readonly [text: string, inside: string, outside: string])[] = [
    ['10.1.2.3', '10.1.2.3', '10.1.2.30'],
    ['10.10.103.*', '10.10.103.255', '10.10.104.1'],
    ['192.168.*.*', '192.168.0.7', '192.169.0.7'],
    ['10.1.1-3.*', '10.1.3.9', '10.1.4.9'],
    ['10.1.2.5-20', '10.1.2.5', '10.1.2.21'],
    ['10.1.2.{3,40}', '10.1.2.40', '10.1.2.4'],
    ['10.1.2.3, 10.1.2.9', '10.1.2.9', '10.1.2.4'],
    ['10.1.2.{3,4},10.9.9.9', '10.9.9.9', '10.1.2.9'],
    ['1050:0000:0000:0000:0005:0600:300c:326b', '1050::5:600:300c:326b', '1050::5:600:300c:326c'],
    ['1050::0005:0600:300c:*', '1050::5:600:300c:ffff', '1050::5:600:300d:1'],
    ['2::ac5:78:1-200:*', '2::ac5:78:1ff:1', '2::ac5:78:201:1'],
    ['1050::0005:0600:300c:{1,200}', '1050::5:600:300c:200', '1050::5:600:300c:2'],
    ['10.1.2.3', '::ffff:10.1.2.3', '::1'],
  ]
  for (const [text, inside, outside] of cases) {
    assert.equal(addressProblem(text), undefined, text)
    const addresses = new AddressAllowlist([text])
    for (const look of ['first', 'remembered']) {
      assert.equal(addresses.has(inside), true, `${text} has ${inside}, ${look}`)
      assert.equal(addresses.has(outside), false, `${text} has ${outside}, ${look}`)
    }
  }
})

test('all addresses, and none', () => {
  for (const text of ['*', '*.*.*.*', ' *:*:*:*:*:*:*:* ']) {
    assert.ok(
      new AddressAllowlist([text]).has('10.1.2.3') && new AddressAllowlist([text]).has('::1'),
    )
  }
  assert.equal(new AddressAllowlist(['*']).has(undefined), true)
  for (const texts of [[], [''], ['host'], ['10.1.2']]) {
    assert.equal(new AddressAllowlist(texts).has('10.1.2.3'), false)
  }
  assert.equal(new AddressAllowlist(['10.1.2.*']).has(undefined), false)
})

test('a text that names no address is a problem', () => {
  for (const text of [
    ...['host-1', '10.1.2', '10.1.2.0/24', '10.1.2.256', '10.1.2.20-5', '10.1.2.{}', '10.1.2.3:*'],
    ...['1:2:3', '1::2::3', '10.1.2.3;10.1.2.4'],
  ]) {
    assert.match(addressProblem(text) ?? '', /is not a valid address; use 10\.1\.2\.3/, text)
  }
})

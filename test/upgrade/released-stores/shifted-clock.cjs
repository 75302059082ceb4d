/** Preloaded into every thread, it moves the wall clock by RINGLEDGER_TEST_CLOCK_SHIFT_MS. */
const shiftMs = Number(process.env.RINGLEDGER_TEST_CLOCK_SHIFT_MS)
const realNow = Date.now
Date.now = () => realNow() + shiftMs

#!/usr/bin/env node
import { launch } from '../../../bin/js/launch.mjs'

// Application tests wait for `dev`, so it does not load the other commands.
const verb = process.argv[2]
if (verb === 'dev') launch(import.meta.url, '../src/dev/main.ts', 'devMain')
else if (verb === 'relay') launch(import.meta.url, '../src/relay/main.ts', 'relayMain')
else if (verb === 'sqs') launch(import.meta.url, '../src/sqs/main.ts', 'sqsMain')
else launch(import.meta.url, '../src/quick-start/quick-start.ts', 'quickStartMain')

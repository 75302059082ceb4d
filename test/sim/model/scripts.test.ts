/** Scripts with which the model has found defects. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { loadModel } from './loader.ts'

const { runScript } = await loadModel('')
const LITE =
  'mqadmin updateTopic -c C -t L -a +message.type=LITE; ' +
  'mqadmin updateSubGroup -c C -g Lite --attributes +lite.bind.topic=L'
const SCRIPTS = {
  'an offset reset outlives a restart of the broker': `cluster; send T plain; consume G topic=T;
    mqadmin resetOffsetByTime -g G -t T -s 0; failover kill`,
  'a short poll gets a blocked key from the history': `cluster seed=401000029 bucket;
    mqadmin updateTopic -c C -t T -a +tiered.retention.time=90d;
    mqadmin updateSubGroup -c C -g G -o true --attributes +order.level=key;
    send T plain keyed count=4; consume G topic=T does=crash as=grpc; age 80 busy`,
  'kept offsets include the finished messages behind a blocked key': `cluster;
    mqadmin updateSubGroup -c C -g G -o true --attributes +order.level=key;
    send T plain keyed count=9;
    consume G topic=T does=fail as=grpc; mqadmin deleteSubGroup -b @0 -g G; failover kill;
    mqadmin updateSubGroup -c C -g G -o true --attributes +order.level=key; check`,
  'a stale commit does not undo a replay': `cluster; send T plain; consume G topic=T;
    mqadmin resetOffsetByTime -g G -t T -s 0`,
  'a timer message that is about to be due avoids a removed queue': `cluster; consume G topic=T;
    send T timer queue=3; wait 300; mqadmin updateTopic -c C -t T -r 1 -w 1`,
  'first offsets survive a leadership transfer': `cluster replicas=3; mqadmin updateTopic -c C -t T;
    consume G topic=T as=grpc; send T plain; mqadmin electMaster --brokerName broker-a -b 3; check`,
  'a dead letter needs no retry queue': `cluster; mqadmin updateSubGroup -c C -g G -q 0;
    send T plain; consume G topic=T as=grpc does=reject`,
  'a dead letter frees its ordered queue without write permissions': `cluster;
    mqadmin updateSubGroup -c C -g G -r 1 -o true; send T plain keyed count=4;
    consume G topic=T as=grpc does=stop; wait 1200; consume G does=stop;
    mqadmin updateTopic -c C -t %RETRY%G -p 4; restart brokerPermission=4`,
  'a lite topic is stranded before its first pop': `cluster; ${LITE}; consume Lite topic=L;
    send L lite; mqadmin updateTopicPerm -c C -t L -p 2`,
  'a lite topic waits for consumers that are gone': `cluster; ${LITE}; consume Lite topic=L;
    send L lite; wait 220000; check`,
  'a lite topic has a lag before its first pop': `cluster; ${LITE}; consume Lite topic=L;
    send L lite`,
  'drain waits for a topic that no running consumer subscribes to': `cluster brokers=2;
    send U plain; consume G topic=T; mqadmin resetOffsetByTime -g G -t U -s 0; drain`,
  'a pop stays open after a replay and a purge': `cluster; send T plain;
    consume G topic=T as=grpc does=crash;
    mqadmin resetOffsetByTime -g G -t T -s 0; mqadmin purgeTopic -t T --yes; check`,
  'expired messages stay counted after a reset and a failover': `cluster seed=1202121 replicas=3;
    mqadmin updateTopic -c C -t T -r 4 -w 4; consume G topic=T as=pop; send T batch queue=1;
    mqadmin electMaster --brokerName broker-a -b 2; fillDisk; consume G as=grpc;
    mqadmin skipAccumulatedMessage -g G -t T; mqadmin electMaster --brokerName broker-a -b 3`,
  'a POP retry reaches pull consumers once they have a retry queue': `cluster; send T plain;
    mqadmin updateSubGroup -c C -g G -q 0; consume G topic=T as=grpc does=postpone;
    consume G as=pull`,
  'a gRPC send follows an old route to another broker group': `cluster seed=1340939 brokers=2;
    mqadmin updateTopic -c C -t T -r 4 -w 4; consume G topic=T as=grpc;
    mqadmin wipeWritePerm -b broker-a; mqadmin updateSubGroup -c C -g G -s false; fillDisk broker=1;
    mqadmin addWritePerm -b broker-a; send T grpc`,
  'the scrub keeps the time of a message whose delay level was removed': `cluster levels=18;
    send T delayed late; restart levels=3; wait 1200; restart; consume G topic=T`,
  'an expired retry is no finding once the other kind of consumer runs': `cluster; send T plain;
    consume G topic=T as=grpc does=crash; wait 1200; age 80 busy; consume G as=pull`,
  'a dropped topic starts anew after a failover': `cluster replicas=3 brokers=2 users;
    mqadmin updateTopic -c C -t T; send T plain count=4; send T plain count=4 broker=1;
    consume G topic=T as=grpc does=crash; drop G T; stop G; drop G T; failover kill`,
  'key order gets its resent dead letters after a failover': `cluster replicas=3 users;
    mqadmin updateSubGroup -c C -g G -o true --attributes +order.level=key;
    send T plain keyed count=9; consume G topic=T does=reject as=grpc; stop G;
    mqadmin resendDeadLetters -g G --yes; failover kill; check`,
  'a pull repeats what was finished behind a stranded key': `cluster seed=400042120;
    mqadmin updateSubGroup -c C -g G -o true --attributes +order.level=key;
    send T plain keyed count=4 queue=1; consume G topic=T does=fail as=grpc; failover stop;
    mqadmin updateSubGroupList -c C -g G -s false; unblock G;
    mqadmin resendDeadLetters -m PULL -g G --yes`,
  'a dead letter that expires while pulls are forbidden is not lost': `cluster;
    mqadmin updateSubGroup -c C -g G -o true --attributes +order.level=key; send T plain keyed;
    consume G topic=T does=crash briefly as=grpc; restart brokerPermission=2; wait 1200; unblock G;
    age 80 busy`,
  'cloned offsets hold the log before their consumer group exists': `cluster configured;
    send U plain; consume G topic=U; mqadmin cloneGroupOffset -s G -d H -t U; send U plain count=4;
    drainDisks`,
  'doctor finds the retries on a broker group that lacks their consumer group': `cluster brokers=2;
    mqadmin updateTopic -c C -t T; send T plain broker=0; consume G topic=T does=postpone;
    mqadmin deleteSubGroup -b @0 -g G`,
  'doctor may report leaders that keep crashing': `cluster replicas=3; send T plain;
    ${'failover kill; '.repeat(6)} wait 5000; doctor`,
  'a leadership transfer does not repeat a purge': `queues seed=491000001 replicas=3;
    send jobs count=2; purge jobs; send jobs count=1; receive jobs timeout=3000 amid=stop; check`,
  // About one seed in 30 ends the receive during its pop. With most others the receive succeeds,
  // and its messages are reported as lost, because they stay invisible beyond the script's end.
  'a stop releases the messages of a receive that it ends': `queues seed=491001433 replicas=3 users;
    send jobs count=4; send jobs count=3; send orders count=6;
    receive jobs count=10 timeout=20000 amid=stop; receive jobs count=10`,
}

for (const [name, script] of Object.entries(SCRIPTS)) {
  test(name, async () => assert.equal(await runScript(script.split(';')), ''))
}

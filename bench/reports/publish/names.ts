/** The names under which measurements are recorded. The page's columns have those of the systems. */

export const System = {
  SINGLE: 'RingLedger, one replica',
  SINGLE_SEPARATE: 'one replica, threads=separate',
  SINGLE_APACHE: 'Apache RocketMQ 5.5, one broker',
  GROUP: 'RingLedger',
  GROUP_SEPARATE: 'RingLedger, threads=separate',
  SECURED: 'RingLedger, users and TLS',
  APACHE: 'Apache RocketMQ 5.5',
  NATS_SYNCED: 'NATS JetStream, synced',
  NATS: 'NATS JetStream',
  GRPC: 'RingLedger, one replica with gRPC',
  GRPC_APACHE: 'Apache RocketMQ 5.5, one broker and its proxy',
  FAILOVER: 'Recovery',
  THREADS: 'CPU time per thread',
  SQS: 'RingLedger, SQS gateway',
  ELASTIC_MQ: 'ElasticMQ',
  NODE_CLIENTS: 'Node.js clients',
  JOB_QUEUES: 'Job queues',
  TENANTS: 'Isolation by quotas',
  DISTANCE: 'Distance between replicas',
} as const

export const Load = {
  END_TO_END: 'end to end',
  SINGLE_SEND: 'single send',
  SENDS: 'sends',
  BACKLOG: 'backlog',
  FAILOVER: 'failover',
} as const

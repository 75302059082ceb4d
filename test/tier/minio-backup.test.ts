/** The tests of the continuous backup, with MinIO as the server. */
process.env.RINGLEDGER_S3_SERVER = 'minio'
await import('./continuous-backup.test.ts')

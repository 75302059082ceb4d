/** The tests of the history, with MinIO as the server. */
process.env.RINGLEDGER_S3_SERVER = 'minio'
await import('./history.test.ts')

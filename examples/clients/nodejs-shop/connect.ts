/** Connects as the user that the environment names. */
import { type Client, connect } from 'ringledger/messaging'

export function connectFromEnvironment(): Promise<Client> {
  const { NAMESRV_ADDR = '127.0.0.1:9876', ACCESS_KEY, SECRET_KEY = '' } = process.env
  return connect({
    nameServers: NAMESRV_ADDR,
    credentials: ACCESS_KEY ? { accessKey: ACCESS_KEY, secretKey: SECRET_KEY } : undefined,
    onError: (error) => console.error(error.message),
  })
}

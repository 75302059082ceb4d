/** Entry point of a thread that runs sources. Its argument is the URL of the thread's own entry. */
import './source-resolver.ts'

await import(process.argv[2] as string)

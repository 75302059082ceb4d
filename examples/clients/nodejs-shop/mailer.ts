/** A NestJS module that passes mails to a provider, whose HTTP status decides their fate. */
import { Controller, type DynamicModule, Inject, Module } from '@nestjs/common'
import { Ctx, EventPattern, Payload } from '@nestjs/microservices'
import { type Delivery, RetryAfter, Unrecoverable } from 'ringledger/messaging'
import type { Mail } from './declarations.ts'

/** Resolves with an HTTP status. It can drop a repeated mail by its id. */
export type MailProvider = (mail: Mail, id: string) => Promise<number>

@Controller()
class Mailer {
  @Inject('provider') readonly provider!: MailProvider

  @EventPattern('shop-mails', { group: 'shop-mailer' })
  async send(@Payload() mail: Mail, @Ctx() { id, isLastAttempt }: Delivery<Mail>): Promise<void> {
    const status = await this.provider(mail, id)
    if (status === 400) throw new Unrecoverable('no such mailbox')
    if (status === 429) throw new RetryAfter(30_000)
    if (status !== 200) throw new Error(`status ${status}${isLastAttempt ? ', given up' : ''}`)
  }
}

@Module({ controllers: [Mailer] })
class MailerModule {}

export function mailerModule(provider: MailProvider): DynamicModule {
  return { module: MailerModule, providers: [{ provide: 'provider', useValue: provider }] }
}

terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws" }
  }
}

# The endpoint, the keys and the region come from the environment. The gateway has no STS to ask.
provider "aws" {
  skip_credentials_validation = true
  skip_requesting_account_id  = true
  skip_metadata_api_check     = true
}

variable "changed" {
  default = false
}

resource "aws_sqs_queue" "defaults" {
  name = "planned"
}

resource "aws_sqs_queue" "dead" {
  name                      = "planned-dead.fifo"
  fifo_queue                = true
  message_retention_seconds = 1209600
}

resource "aws_sqs_queue" "orders" {
  name                        = "planned-orders.fifo"
  fifo_queue                  = true
  content_based_deduplication = true
  deduplication_scope         = "messageGroup"
  fifo_throughput_limit       = "perMessageGroupId"
  delay_seconds               = var.changed ? 0 : 5
  message_retention_seconds   = var.changed ? 604800 : 3600
  redrive_policy              = jsonencode({ deadLetterTargetArn = aws_sqs_queue.dead.arn, maxReceiveCount = 4 })
  tags                        = var.changed ? { Team = "billing" } : { Team = "shop", Stage = "test" }
}

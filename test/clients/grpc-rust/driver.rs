//! RocketMQ's Rust client, for `ClientDriver`. Its argument is the endpoint. Every command may have
//! `user` and `secret`. The crate has no push consumer.
use std::collections::HashMap;
use std::io::stdin;
use std::sync::Arc;
use std::time::Duration;

use rocketmq::conf::{ClientOption, ProducerOption, SimpleConsumerOption};
use rocketmq::error::ClientError;
use rocketmq::model::common::{FilterExpression, FilterType};
use rocketmq::model::message::MessageBuilder;
use rocketmq::model::transaction::{Transaction, TransactionResolution};
use rocketmq::{Producer, SimpleConsumer};
use serde_json::json;

type Values = HashMap<String, String>;

const POLL: Duration = Duration::from_secs(3);
const INVISIBLE: Duration = Duration::from_secs(30);

/// By topic and user. They stay alive, so that brokers can ask them about open transactions.
type Producers = HashMap<(String, Option<String>), Arc<Producer>>;

fn client_option(given: &Values) -> ClientOption {
    let mut option = ClientOption::default();
    option.set_access_url(std::env::args().nth(1).expect("an endpoint"));
    option.set_long_polling_timeout(POLL);
    if let (Some(user), Some(secret)) = (given.get("user"), given.get("secret")) {
        option.set_access_key(user);
        option.set_secret_key(secret);
    }
    option
}

fn count_of(given: &Values) -> usize {
    given["count"].parse().expect("a count")
}

async fn producer_of(all: &mut Producers, given: &Values) -> Result<Arc<Producer>, ClientError> {
    let key = (given["topic"].clone(), given.get("user").cloned());
    if let Some(known) = all.get(&key) {
        return Ok(known.clone());
    }
    let mut option = ProducerOption::default();
    option.set_topics(vec![&given["topic"]]);
    let commit = Box::new(|_, _| TransactionResolution::COMMIT);
    let mut producer = Producer::new_transaction_producer(option, client_option(given), commit)?;
    producer.start().await?;
    Ok(all.entry(key).or_insert(Arc::new(producer)).clone())
}

/// Sends `prefix-0` to `prefix-(count-1)`, in the message group `fifo` if there is one. With `end`
/// each is a transaction: commit, rollback, or anything else to leave it open.
async fn send(all: &mut Producers, given: &Values) -> Result<(), ClientError> {
    let producer = producer_of(all, given).await?;
    for number in 0..count_of(given) {
        let key = format!("{}-{number}", given["prefix"]);
        let mut message = MessageBuilder::builder()
            .set_topic(&given["topic"])
            .set_body(key.clone().into_bytes())
            .set_keys(vec![&key])
            .set_tag("A");
        if let Some(group) = given.get("fifo") {
            message = message.set_message_group(group);
        }
        let Some(end) = given.get("end") else {
            producer.send(message.build()?).await?;
            continue;
        };
        let message = message.enable_transaction().build()?;
        let transaction = producer.send_transaction_message(message).await?;
        match end.as_str() {
            "commit" => transaction.commit().await?,
            "rollback" => transaction.rollback().await?,
            _ => {}
        }
    }
    Ok(())
}

/// Receives and acknowledges until there were `count` messages, and receives at least once.
async fn take(given: &Values) -> Result<(), ClientError> {
    let (topic, group) = (&given["topic"], &given["group"]);
    let mut option = SimpleConsumerOption::default();
    option.set_topics(vec![topic]);
    option.set_consumer_group(group);
    let mut consumer = SimpleConsumer::new(option, client_option(given))?;
    consumer.start().await?;
    let all = FilterExpression::new(FilterType::Tag, "*");
    let mut taken = 0;
    loop {
        for message in consumer.receive_with(topic, &all, 32, INVISIBLE).await? {
            consumer.ack(&message).await?;
            taken += 1;
            let (key, times) = (&message.keys()[0], message.delivery_attempt() - 1);
            let body = String::from_utf8_lossy(message.body());
            let line = json!({
                "event": "got", "member": group, "topic": topic, "key": key, "times": times,
                "body": body,
            });
            println!("{line}");
        }
        if taken >= count_of(given) {
            return consumer.shutdown().await;
        }
    }
}

#[tokio::main]
async fn main() {
    let mut producers = Producers::new();
    for line in stdin().lines().map_while(Result::ok) {
        let words: Vec<&str> = line.split_whitespace().collect();
        let pairs = words[2..].iter().filter_map(|word| word.split_once('='));
        let given: Values = pairs.map(|(name, value)| (name.into(), value.into())).collect();
        let result = match words[1] {
            "send" | "transact" => send(&mut producers, &given).await,
            "take" => take(&given).await,
            other => panic!("there is no command {other}"),
        };
        match result {
            Ok(()) => println!("{}", json!({ "id": words[0] })),
            Err(error) => println!("{}", json!({ "id": words[0], "error": error.to_string() })),
        }
    }
}

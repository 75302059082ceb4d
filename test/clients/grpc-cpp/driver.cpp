// RocketMQ's C++ client, which speaks gRPC with brokers or RocketMQ's proxy. Reads the same
// commands as grpc-python/driver.py. Its argument is where the client begins.

#include <chrono>
#include <functional>
#include <iostream>
#include <map>
#include <memory>
#include <mutex>
#include <sstream>
#include <stdexcept>
#include <string>
#include <thread>

#include "rocketmq/Producer.h"
#include "rocketmq/PushConsumer.h"
#include "rocketmq/SimpleConsumer.h"

using namespace ROCKETMQ_NAMESPACE;
using Values = std::map<std::string, std::string>;

namespace {

constexpr auto kLimit = std::chrono::seconds(60);
constexpr auto kPause = std::chrono::milliseconds(100);
constexpr auto kWait = std::chrono::seconds(5);
constexpr auto kInvisible = std::chrono::seconds(30);

std::string endpoints;
std::mutex output;
std::mutex starting;
std::map<std::string, std::shared_ptr<Producer>> producers;
std::map<std::string, std::shared_ptr<PushConsumer>> consumers;

std::string quoted(const std::string& text) {
  std::string result = "\"";
  for (char letter : text) {
    if (letter == '"' || letter == '\\') result += '\\';
    result += letter < ' ' && letter >= 0 ? ' ' : letter;
  }
  return result + '"';
}

void say(const std::string& line) {
  std::lock_guard<std::mutex> guard(output);
  std::cout << line << std::endl;
}

Configuration configuration() {
  return Configuration::newBuilder().withEndpoints(endpoints).withSsl(false).build();
}

// Every transaction that was left open is committed.
TransactionState commit(const Message&) { return TransactionState::COMMIT; }

std::shared_ptr<Producer> producerOf(const std::string& topic) {
  std::lock_guard<std::mutex> guard(starting);
  auto& known = producers[topic];
  if (!known) {
    known = std::make_shared<Producer>(Producer::newBuilder()
                                           .withConfiguration(configuration())
                                           .withTopics({topic})
                                           .withTransactionChecker(commit)
                                           .build());
  }
  return known;
}

void check(const std::error_code& error) {
  if (error) throw std::runtime_error(error.message());
}

using Send = std::function<void(Producer&, MessageBuilder&, const std::string& key)>;

void each(Values& given, const Send& run) {
  auto producer = producerOf(given["topic"]);
  for (int number = 0; number < std::stoi(given["count"]); number++) {
    auto key = given["prefix"] + "-" + std::to_string(number);
    auto message = [&] {
      auto builder = Message::newBuilder();
      builder.withTopic(given["topic"]).withTag("A").withKeys({key}).withBody(key);
      if (!given["fifo"].empty()) builder.withGroup(given["fifo"]);
      return builder;
    };
    // What fails while a leader is elected succeeds soon.
    auto end = std::chrono::steady_clock::now() + kLimit;
    for (;;) {
      try {
        auto builder = message();
        run(*producer, builder, key);
        break;
      } catch (const std::exception&) {
        if (std::chrono::steady_clock::now() > end) throw;
        std::this_thread::sleep_for(kPause);
      }
    }
  }
}

// The messages `prefix-0` to `prefix-(count-1)`, one after the other.
void send(Values& given) {
  each(given, [&](Producer& producer, MessageBuilder& message, const std::string& key) {
    std::error_code error;
    auto receipt = producer.send(message.build(), error);
    check(error);
    say(R"({"event":"sent","topic":)" + quoted(given["topic"]) + R"(,"key":)" + quoted(key) +
        R"(,"messageId":)" + quoted(receipt.message_id) + "}");
  });
}

// `end`: commit, rollback, or anything else to leave the transactions open.
void transact(Values& given) {
  each(given, [&](Producer& producer, MessageBuilder& message, const std::string&) {
    auto transaction = producer.beginTransaction();
    std::error_code error;
    producer.send(message.build(), error, *transaction);
    check(error);
    if (given["end"] == "commit") transaction->commit();
    if (given["end"] == "rollback") transaction->rollback();
  });
}

void report(const std::string& member, const Message& message) {
  auto now = std::chrono::system_clock::now().time_since_epoch();
  auto atMs = std::chrono::duration_cast<std::chrono::milliseconds>(now).count();
  const auto& extension = message.extension();
  std::ostringstream line;
  line << R"({"event":"got","member":)" << quoted(member) << R"(,"topic":)"
       << quoted(message.topic()) << R"(,"key":)" << quoted(message.keys().at(0))
       << R"(,"receipt":)" << quoted(extension.receipt_handle) << R"(,"atMs":)" << atMs
       << R"(,"times":)" << extension.delivery_attempt - 1 << "}";
  say(line.str());
}

// Receives and acknowledges, until there were so many messages.
void take(Values& given) {
  auto consumer = SimpleConsumer::newBuilder()
                      .withGroup(given["group"])
                      .withConfiguration(configuration())
                      .subscribe(given["topic"], FilterExpression("*"))
                      .withAwaitDuration(kWait)
                      .build();
  for (int left = std::stoi(given["count"]); left > 0;) {
    std::error_code error;
    std::vector<MessageConstSharedPtr> messages;
    // A response without messages is an error here.
    consumer.receive(32, kInvisible, error, messages);
    for (const auto& message : messages) {
      consumer.ack(*message, error);
      check(error);
      report(given["group"], *message);
      left--;
    }
  }
}

void push(Values& given) {
  auto member = given["member"].empty() ? given["group"] : given["member"];
  auto listener = [member](const Message& message) {
    report(member, message);
    return ConsumeResult::SUCCESS;
  };
  auto consumer = std::make_shared<PushConsumer>(PushConsumer::newBuilder()
                                                     .withGroup(given["group"])
                                                     .withConfiguration(configuration())
                                                     .withConsumeThreads(4)
                                                     .withListener(listener)
                                                     .subscribe(given["topic"], FilterExpression("*"))
                                                     .build());
  std::lock_guard<std::mutex> guard(starting);
  consumers[member] = consumer;
}

void leave(Values& given) {
  std::shared_ptr<PushConsumer> consumer;
  {
    std::lock_guard<std::mutex> guard(starting);
    consumer = consumers.at(given["member"]);
    consumers.erase(given["member"]);
  }
  consumer->shutdown();
}

const std::map<std::string, void (*)(Values&)> kCommands = {
    {"send", send}, {"transact", transact}, {"push", push}, {"take", take}, {"leave", leave}};

void run(const std::string& line) {
  std::istringstream words(line);
  std::string id;
  std::string command;
  words >> id >> command;
  Values given;
  for (std::string word; words >> word;) {
    auto at = word.find('=');
    given[word.substr(0, at)] = word.substr(at + 1);
  }
  try {
    kCommands.at(command)(given);
    say(R"({"id":)" + quoted(id) + "}");
  } catch (const std::exception& error) {
    say(R"({"id":)" + quoted(id) + R"(,"error":)" + quoted(error.what()) + "}");
  }
}

}  // namespace

int main(int, char* arguments[]) {
  endpoints = arguments[1];
  for (std::string line; std::getline(std::cin, line);) std::thread(run, line).detach();
  // The run has ended: do not spend time on closing.
  std::_Exit(0);
}

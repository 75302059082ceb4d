package example;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * A JUnit extension that runs `ringledger dev`, which must be on the PATH, and resets it before
 * each test. Extensions with the same options share a broker. It runs until the JVM exits, because
 * Spring keeps its context, and with it the broker's address, for later test classes.
 */
public final class RingLedgerBroker implements BeforeEachCallback {
  /** The broker stops when its stdin closes, so the process must stay referenced. */
  private record Running(Process process, String addresses) {}

  private static final Map<List<String>, Running> BROKERS = new ConcurrentHashMap<>();
  private static final HttpClient HTTP =
      HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
  private final List<String> options;

  public RingLedgerBroker(String... options) {
    this.options = List.of(options);
  }

  /** For remoting clients. */
  public String nameServer() {
    return address("nameServer");
  }

  /** For gRPC clients. */
  public String endpoint() {
    return address("endpoint");
  }

  public void advanceTime(Duration duration) {
    call("advance-time", "{\"ms\":%s}", duration.toMillis());
  }

  public void waitUntilConsumed(String group) {
    waitUntilConsumed(group, "wait");
  }

  /** `retries` is "wait", "advance" or "ignore". */
  public void waitUntilConsumed(String group, String retries) {
    call("wait-until-consumed", "{\"group\":\"%s\",\"retries\":\"%s\"}", group, retries);
  }

  /** A JSON array. `state` is "stored", "delayed", "half", "abandoned" or "dead". */
  public String messages(String topic, String state) {
    return call("messages", "{\"topic\":\"%s\",\"state\":\"%s\"}", topic, state);
  }

  public void reset() {
    call("reset", "{}");
  }

  @Override
  public void beforeEach(ExtensionContext context) {
    reset();
  }

  private String call(String name, String json, Object... values) {
    var request =
        HttpRequest.newBuilder(URI.create(address("controlUrl") + "/" + name))
            .header("Content-Type", "application/json")
            .POST(HttpRequest.BodyPublishers.ofString(json.formatted(values)))
            .build();
    var response = HTTP.sendAsync(request, HttpResponse.BodyHandlers.ofString()).join();
    if (response.statusCode() != 200) throw new AssertionError(name + ": " + response.body());
    return response.body();
  }

  private String address(String field) {
    var addresses = BROKERS.computeIfAbsent(options, RingLedgerBroker::start).addresses();
    var values = Pattern.compile('"' + field + "\":\"([^\"]+)\"").matcher(addresses).results();
    return values.findFirst().orElseThrow().group(1);
  }

  private static Running start(List<String> options) {
    // On Windows npm installs a batch file, and Java tries no other extension than .exe.
    var isWindows = System.getProperty("os.name").startsWith("Windows");
    var program = isWindows ? "ringledger.cmd" : "ringledger";
    var command = new ArrayList<>(List.of(program, "dev", "--port=0", "--json", "--stop-on-eof"));
    command.addAll(options);
    try {
      var builder = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT);
      var process = builder.start();
      var addresses = process.inputReader().readLine();
      if (addresses == null) throw new IOException("the broker did not start; see its error above");
      return new Running(process, addresses);
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }
}

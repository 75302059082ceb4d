package example;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/** A JUnit extension that runs `ringledger dev`, which must be on the PATH, for one test class. */
public final class RingLedgerBroker implements BeforeAllCallback, AfterAllCallback {
  private final List<String> command =
      new ArrayList<>(List.of("ringledger", "dev", "--port=0", "--json", "--stop-on-eof"));
  private Process process;
  private String addresses;

  public RingLedgerBroker(String... options) {
    command.addAll(List.of(options));
  }

  /** For remoting clients. */
  public String nameServer() {
    return address("nameServer");
  }

  /** For gRPC clients. */
  public String endpoint() {
    return address("endpoint");
  }

  @Override
  public void beforeAll(ExtensionContext context) throws IOException {
    process = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT).start();
    addresses = process.inputReader().readLine();
    if (addresses == null) throw new IOException("the broker did not start; see its error above");
  }

  @Override
  public void afterAll(ExtensionContext context) throws IOException, InterruptedException {
    if (process == null) return;
    process.getOutputStream().close();
    process.waitFor();
  }

  private String address(String field) {
    var values = Pattern.compile('"' + field + "\":\"([^\"]+)\"").matcher(addresses).results();
    return values.findFirst().orElseThrow().group(1);
  }
}

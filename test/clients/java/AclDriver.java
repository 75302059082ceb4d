import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.AclException;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.acl.plain.PlainAccessValidator;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;

/**
 * The real access control of RocketMQ 4.9, on the files below {@code rocketmq.home.dir}. Reads lines
 * `id check code=… user=… secret=… field=value …` and responds with the reason of a rejection.
 */
public final class AclDriver {
  private AclDriver() {}

  public static void main(String[] args) throws Exception {
    PrintStream out = new PrintStream(System.out, true, StandardCharsets.UTF_8);
    PlainAccessValidator validator = new PlainAccessValidator();
    BufferedReader in =
        new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = in.readLine(); line != null; line = in.readLine()) {
      String[] words = line.trim().split(" ");
      Map<String, String> values = new HashMap<>();
      for (int i = 2; i < words.length; i++) {
        int equals = words[i].indexOf('=');
        values.put(words[i].substring(0, equals), words[i].substring(equals + 1));
      }
      String reason = reasonOf(validator, values);
      out.println("{\"id\":\"" + words[0] + "\",\"reason\":\"" + reason + "\"}");
    }
    Runtime.getRuntime().halt(0);
  }

  private static String reasonOf(PlainAccessValidator validator, Map<String, String> values) {
    int code = Integer.parseInt(values.remove("code"));
    String user = values.remove("user");
    String secret = values.remove("secret");
    String body = values.remove("body");
    RemotingCommand request = RemotingCommand.createRequestCommand(code, null);
    request.setExtFields(new HashMap<>(values));
    if (body != null) request.setBody(body.getBytes(StandardCharsets.UTF_8));
    if (user != null) {
      new AclClientRPCHook(new SessionCredentials(user, secret)).doBeforeRequest("", request);
    }
    try {
      validator.validate(validator.parse(request, "127.0.0.1:5000"));
      return "";
    } catch (AclException refusal) {
      return refusal.getMessage();
    }
  }
}

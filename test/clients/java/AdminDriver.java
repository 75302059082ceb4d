import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Set;
import java.util.TreeSet;
import org.apache.rocketmq.tools.admin.DefaultMQAdminExt;
import org.apache.rocketmq.tools.command.MQAdminStartup;

/**
 * The real mqadmin, for many commands in one process. Reads lines `id admin word …` and responds
 * each with what the command printed, as one line of JSON. `id dashboard topic group key -n
 * address` prints what the pages of RocketMQ's dashboard show, which asks for years through the
 * same connection and with the routes that it got first.
 */
public final class AdminDriver {
  private static DefaultMQAdminExt dashboard;

  private AdminDriver() {}

  private static void showPages(String topic, String group, String key, String nameServer)
      throws Exception {
    if (dashboard == null) {
      dashboard = new DefaultMQAdminExt();
      dashboard.setNamesrvAddr(nameServer);
      dashboard.start();
    }
    Set<String> groups = dashboard.examineBrokerClusterInfo().getBrokerAddrTable().keySet();
    Set<String> names = new TreeSet<>();
    dashboard.examineTopicRouteInfo(topic).getBrokerDatas().forEach(
        (broker) -> names.add(broker.getBrokerName()));
    System.out.println("brokers " + groups + " " + names);
    System.out.println("queues " + dashboard.examineTopicStats(topic).getOffsetTable().size());
    System.out.println("groups " + dashboard.queryTopicConsumeByWho(topic).getGroupList());
    System.out.println("behind " + dashboard.examineConsumeStats(group).computeTotalDiff());
    int members = dashboard.examineConsumerConnectionInfo(group).getConnectionSet().size();
    System.out.println("members " + members);
    int found = dashboard.queryMessage(topic, key, 64, 0, Long.MAX_VALUE).getMessageList().size();
    System.out.println("messages " + found);
  }

  public static void main(String[] args) throws Exception {
    PrintStream out = System.out;
    BufferedReader in =
        new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = in.readLine(); line != null; line = in.readLine()) {
      String[] words = line.trim().split(" ");
      ByteArrayOutputStream printed = new ByteArrayOutputStream();
      System.setOut(new PrintStream(printed, true, StandardCharsets.UTF_8));
      PrintStream err = System.err;
      System.setErr(System.out);
      try {
        if (words[1].equals("dashboard")) showPages(words[2], words[3], words[4], words[6]);
        else MQAdminStartup.main0(Arrays.copyOfRange(words, 2, words.length), null);
      } catch (Throwable error) {
        error.printStackTrace(System.out);
      }
      System.setErr(err);
      String output = printed.toString(StandardCharsets.UTF_8);
      out.println("{\"id\":\"" + words[0] + "\",\"output\":" + quoted(output) + "}");
    }
    Runtime.getRuntime().halt(0);
  }

  private static String quoted(String text) {
    StringBuilder json = new StringBuilder("\"");
    for (char letter : text.toCharArray()) {
      if (letter == '"' || letter == '\\') json.append('\\').append(letter);
      else if (letter < ' ') json.append(String.format("\\u%04x", (int) letter));
      else json.append(letter);
    }
    return json.append('"').toString();
  }
}

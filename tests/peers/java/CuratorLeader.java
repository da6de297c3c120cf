import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderSelector;
import org.apache.curator.framework.recipes.leader.LeaderSelectorListenerAdapter;
import org.apache.curator.retry.RetryOneTime;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Op;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.data.Stat;

/** A candidate of Curator's LeaderSelector. ../README.md describes it. */
public final class CuratorLeader extends LeaderSelectorListenerAdapter {
    private final String election;
    private final String record;
    private volatile boolean resigned;

    private CuratorLeader(String election, String record) {
        this.election = election;
        this.record = record;
    }

    public static void main(String[] arguments) throws Exception {
        int sessionMs = Integer.parseInt(arguments[3]);
        var retry = new RetryOneTime(100);
        try (var client = CuratorFrameworkFactory.newClient(arguments[0], sessionMs, sessionMs, retry)) {
            client.start();
            var leader = new CuratorLeader(arguments[1], arguments[2]);
            try (var selector = new LeaderSelector(client, arguments[1], leader)) {
                selector.autoRequeue();
                selector.start();
                System.out.println("ok");
                var commands = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
                for (String line; (line = commands.readLine()) != null; ) {
                    leader.resigned |= line.equals("resign");
                    System.out.println(line.equals("leader") ? "ok " + selector.getLeader().getId() : "ok");
                }
            }
        }
    }

    @Override
    public void takeLeadership(CuratorFramework client) throws Exception {
        resigned = false;
        try {
            // Not Curator's own methods: they repeat a write whose answer was lost.
            ZooKeeper zooKeeper = client.getZookeeperClient().getZooKeeper();
            String node = ownNode(zooKeeper);
            while (node != null && !resigned) {
                write(zooKeeper, node);
            }
        } catch (KeeperException.NoNodeException | KeeperException.SessionExpiredException e) {
            // The lock is lost. The selector queues again.
        }
    }

    /** Returns the lock's node of this process, or null if it is lost. The selector does not tell it. */
    private String ownNode(ZooKeeper zooKeeper) throws Exception {
        for (String name : zooKeeper.getChildren(election, false)) {
            Stat stat = zooKeeper.exists(election + "/" + name, false);
            if (stat != null && stat.getEphemeralOwner() == zooKeeper.getSessionId()) {
                return election + "/" + name;
            }
        }
        return null;
    }

    /** Writes the record again and again, until the outcome of a write is unknown. */
    private void write(ZooKeeper zooKeeper, String node) throws Exception {
        try {
            var stat = new Stat();
            String last = new String(zooKeeper.getData(record, false, stat), StandardCharsets.UTF_8);
            // Fails if the lock is lost.
            var lock = new Stat();
            zooKeeper.getData(node, false, lock);
            long token = lock.getCzxid();
            if (Long.parseLong(last.split(" ")[0]) > token) {
                System.out.println("error two leaders: " + last + " and " + token);
            }
            byte[] data = (token + " " + ProcessHandle.current().pid()).getBytes(StandardCharsets.UTF_8);
            for (int version = stat.getVersion(); !resigned; version++) {
                zooKeeper.multi(List.of(Op.check(node, -1), Op.setData(record, data, version)));
                Thread.sleep(5);
            }
        } catch (KeeperException.BadVersionException e) {
            System.out.println("error two leaders: " + node + " and another");
        } catch (KeeperException.ConnectionLossException e) {
            Thread.sleep(5);
        }
    }
}

import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryForever;

/** The holders of outages.py, with Curator. holders.py is the twin, and README.md describes both. */
public final class CuratorHolders {
    private static final int SESSION_MS = 10_000;

    private CuratorHolders() {}

    public static void main(String[] arguments) throws Exception {
        var input = new Scanner(System.in);
        var pool = Executors.newCachedThreadPool();
        var paths = IntStream.range(0, Integer.parseInt(arguments[3])).mapToObj(n -> arguments[2] + "/" + n).toList();
        var holders = join(paths.stream().map(path -> pool.submit(() -> hold(arguments[1], path))).toList());
        System.out.println("holding");
        input.nextLine();
        join(holders.stream().map(holder -> pool.submit(() -> holder.setData().forPath("/written"))).toList());
        System.out.println("written");
        var rival = connect(input.nextLine());
        int entered = 0;
        for (String path : paths) {
            entered += new InterProcessMutex(rival, path).acquire(0, TimeUnit.SECONDS) ? 1 : 0;
        }
        System.out.println(entered);
        System.exit(0);
    }

    private static CuratorFramework hold(String hosts, String path) throws Exception {
        // The pings of a real fleet are not in step.
        Thread.sleep((long) (Math.random() * SESSION_MS / 3));
        var holder = connect(hosts);
        new InterProcessMutex(holder, path).acquire();
        return holder;
    }

    private static CuratorFramework connect(String hosts) throws InterruptedException {
        var client = CuratorFrameworkFactory.builder().connectString(hosts).ensembleTracker(false)
                .defaultData(new byte[0]).sessionTimeoutMs(SESSION_MS).connectionTimeoutMs(SESSION_MS)
                .retryPolicy(new RetryForever(100)).build();
        client.start();
        client.blockUntilConnected();
        return client;
    }

    private static <T> List<T> join(List<Future<T>> futures) throws Exception {
        var results = new ArrayList<T>();
        for (var future : futures) {
            results.add(future.get());
        }
        return results;
    }
}

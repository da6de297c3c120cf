import java.util.Arrays;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.BoundedExponentialBackoffRetry;

/** A client of the campaign with Curator. client.py is its twin, and README.md describes both. */
public final class CuratorClient {
    private static final int SESSION_MS = 10_000;
    private static final int CHECK_MS = 100;
    private static final long TICK_NS = 500_000_000;
    private static final int TICKS_PER_COUNTER = 7;
    private static final BoundedExponentialBackoffRetry RETRY = new BoundedExponentialBackoffRetry(10, 1000, 9);

    private final CuratorFramework client;
    private final String root;
    private final AtomicInteger changes = new AtomicInteger();
    private volatile boolean connected;

    private CuratorClient(String hosts, String root) throws InterruptedException {
        this.root = root;
        // Without ensembleTracker(false), Curator may replace the addresses of the proxies with those of the servers.
        client = CuratorFrameworkFactory.builder().connectString(hosts).ensembleTracker(false)
                .sessionTimeoutMs(SESSION_MS).connectionTimeoutMs(SESSION_MS).retryPolicy(RETRY).build();
        client.getConnectionStateListenable().addListener((source, state) -> {
            changes.incrementAndGet();
            connected = state.isConnected();
        });
        client.start();
        client.blockUntilConnected();
    }

    public static void main(String[] arguments) throws InterruptedException {
        var self = new CuratorClient(arguments[1], "/" + arguments[0]);
        int number = Integer.parseInt(arguments[2]);
        var choices = new Random(arguments[3].hashCode());
        for (String lock : Arrays.copyOfRange(arguments, 4, arguments.length)) {
            String[] parts = lock.split("=");
            repeat(() -> self.hold(parts[0], 1 + choices.nextInt(Integer.parseInt(parts[1]))));
        }
        repeat(() -> self.read(nextTick(choices.nextInt((int) TICK_NS / 2))));
        repeat(() -> self.add(nextTick(0), number));
    }

    private void hold(String name, int checks) throws Exception {
        var lock = new Mutex(client, root + "/" + name);
        int before = changes.get();
        lock.acquire();
        try {
            long start = System.nanoTime();
            for (long now = start; checks-- > 0 && connected && changes.get() == before; now = System.nanoTime()) {
                record("held", name, lock.sequenceNumber(), start, now);
                Thread.sleep(CHECK_MS);
            }
        } finally {
            // If this fails, Curator goes on deleting the node in the background.
            lock.release();
        }
    }

    private void add(long tick, int number) throws Exception {
        long counter = tick / TICKS_PER_COUNTER;
        long digit = number * TICKS_PER_COUNTER + tick % TICKS_PER_COUNTER;
        record("adding", counter, digit, System.nanoTime());
        var result = new DistributedAtomicLong(client, root + "/" + counter, RETRY).add(1L << 3 * digit);
        if (result.succeeded()) {
            record("added", counter, digit, result.postValue(), System.nanoTime());
        } else {
            record("failed", counter, digit);
        }
    }

    private void read(long tick) throws Exception {
        long counter = tick / TICKS_PER_COUNTER;
        String path = root + "/" + counter;
        long start = System.nanoTime();
        var synced = new CompletableFuture<Integer>();
        client.sync().inBackground((source, event) -> synced.complete(event.getResultCode())).forPath(path);
        if (synced.get(SESSION_MS, TimeUnit.MILLISECONDS) == 0) {
            long value = new DistributedAtomicLong(client, path, RETRY).get().postValue();
            record("read", counter, value, start, System.nanoTime());
        }
    }

    /** Waits until the offset into the next tick, and returns that tick. */
    private static long nextTick(long offset) throws InterruptedException {
        long now = System.nanoTime();
        // Rounded up, because Java rounds a sleep to the nearest millisecond.
        Thread.sleep((TICK_NS - now % TICK_NS + offset) / 1_000_000 + 1);
        return now / TICK_NS + 1;
    }

    private static void record(Object... words) {
        System.out.print(Arrays.stream(words).map(String::valueOf).collect(Collectors.joining(" ", "", "\n")));
    }

    /** Repeats a step in a thread of its own. An exception leaves the outcome of that step unknown. */
    private static void repeat(Step step) {
        new Thread(() -> {
            while (true) {
                try {
                    step.run();
                } catch (Exception error) {
                    System.err.println(error);
                }
            }
        }).start();
    }

    private interface Step {
        void run() throws Exception;
    }

    private static final class Mutex extends InterProcessMutex {
        Mutex(CuratorFramework client, String path) {
            super(client, path);
        }

        long sequenceNumber() {
            return Long.parseLong(getLockPath().substring(getLockPath().length() - 10));
        }
    }
}

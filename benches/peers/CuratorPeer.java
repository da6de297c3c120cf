import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.LongStream;
import org.apache.curator.RetryPolicy;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.locks.InterProcessLock;
import org.apache.curator.framework.recipes.locks.InterProcessMultiLock;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.retry.BoundedExponentialBackoffRetry;
import org.apache.curator.retry.ExponentialBackoffRetry;
import org.apache.curator.retry.RetryNTimes;

/** Curator as a contestant. Reads jobs from stdin and answers each with its score; see benches/README.md. */
public final class CuratorPeer {
    private final String hosts;
    private final CuratorFramework client;
    /** The peers for verbs that begin with "clients-", in which each thread has a client of its own. */
    private final List<CuratorPeer> others = new ArrayList<>();
    private final AtomicLong paths = new AtomicLong();
    private final Semaphore localMutex = new Semaphore(1);
    private final Semaphore localPermits = new Semaphore(4);

    private CuratorPeer(String hosts) throws InterruptedException {
        this.hosts = hosts;
        client = CuratorFrameworkFactory.newClient(hosts, new ExponentialBackoffRetry(100, 10));
        client.start();
        client.blockUntilConnected();
    }

    public static void main(String[] arguments) throws Exception {
        CuratorPeer peer = new CuratorPeer(arguments[0]);
        ExecutorService jobs = Executors.newSingleThreadExecutor();
        System.out.println("ready");
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ");
            jobs.submit(() -> System.out.println(peer.answer(words)));
        }
        // The harness has ended, so nothing needs the jobs that still run.
        Runtime.getRuntime().halt(0);
    }

    private String answer(String[] words) {
        try {
            if (words[1].startsWith("one-")) {
                return callOnce(words[1].substring(4), words[4]);
            }
            return run(words[1], Integer.parseInt(words[2]), Double.parseDouble(words[3]), words[4]);
        } catch (Exception error) {
            return "failed: " + error.toString().replace('\n', ' ');
        }
    }

    /** Times one call, without its release. */
    private String callOnce(String verb, String path) throws Exception {
        AutoCloseable release = () -> {};
        long start = System.nanoTime();
        if (verb.equals("lock")) {
            InterProcessMutex mutex = new InterProcessMutex(client, path);
            mutex.acquire();
            release = mutex::release;
        } else if (verb.equals("semaphore")) {
            release = new InterProcessSemaphoreV2(client, path, 4).acquire();
        } else {
            operation(verb, path, 0).call();
        }
        long took = System.nanoTime() - start;
        release.close();
        return score(List.of(new long[] {took}), took / 1e9);
    }

    private String run(String verb, int crew, double seconds, String path) throws Exception {
        // The threads are started before the clock.
        ExecutorService threads = Executors.newFixedThreadPool(crew);
        CountDownLatch ready = new CountDownLatch(crew);
        CountDownLatch go = new CountDownLatch(1);
        List<Future<long[]>> members = new ArrayList<>();
        for (int number = 0; number < crew; number++) {
            Callable<Boolean> operation = operation(verb, path, number);
            members.add(threads.submit(() -> {
                ready.countDown();
                go.await();
                return laps(operation, seconds);
            }));
        }
        ready.await();
        long start = System.nanoTime();
        go.countDown();
        List<long[]> laps = new ArrayList<>();
        for (Future<long[]> member : members) {
            laps.add(member.get());
        }
        double took = (System.nanoTime() - start) / 1e9;
        threads.shutdown();
        return score(laps, took);
    }

    private Callable<Boolean> operation(String verb, String path, int number) throws InterruptedException {
        if (verb.startsWith("clients-")) {
            while (others.size() <= number) {
                others.add(new CuratorPeer(hosts));
            }
            return others.get(number).operation(verb.substring("clients-".length()), path, number);
        }
        switch (verb) {
            case "lock":
                return cycle(new InterProcessMutex(client, path));
            case "local-lock":
                return behind(localMutex, operation("lock", path, number));
            case "local-add":
                return behind(localMutex, operation("add", path, number));
            case "local-semaphore":
                return behind(localPermits, operation("semaphore", path, number));
            case "locks":
                return cycle(new InterProcessMutex(client, path + "/" + number));
            case "service-lock":
                return () -> {
                    InterProcessMutex mutex = new InterProcessMutex(client, path + "/" + number);
                    boolean isAcquired = mutex.acquire(60, TimeUnit.SECONDS);
                    if (isAcquired) {
                        mutex.release();
                    }
                    return isAcquired;
                };
            case "service-add":
                return () -> operation("add", path + "/" + number, number).call();
            case "lock-new":
                return () -> operation("lock", path + "/" + paths.getAndIncrement(), number).call();
            case "add-new":
                return () -> operation("add", path + "/" + paths.getAndIncrement(), number).call();
            case "add-known":
                return () -> operation("add", path + "/" + paths.getAndIncrement() % 64, number).call();
            case "read":
                return cycle(new InterProcessReadWriteLock(client, path).readLock());
            case "multi":
                List<String> children = new ArrayList<>();
                for (int child = 0; child < 20; child++) {
                    children.add(path + "/" + child);
                }
                return cycle(new InterProcessMultiLock(client, children));
            case "semaphore":
            case "pool":
                int permits = verb.equals("pool") ? 1000 : 4;
                InterProcessSemaphoreV2 semaphore = new InterProcessSemaphoreV2(client, path, permits);
                return () -> {
                    semaphore.returnLease(semaphore.acquire());
                    return true;
                };
            case "add":
                return add(path, new RetryNTimes(Integer.MAX_VALUE, 0));
            case "backoff-add":
                return behind(localMutex, add(path, new BoundedExponentialBackoffRetry(5, 50, 29)));
            default:
                throw new IllegalArgumentException("Curator does not " + verb);
        }
    }

    private Callable<Boolean> add(String path, RetryPolicy retries) {
        DistributedAtomicLong counter = new DistributedAtomicLong(client, path, retries);
        return () -> counter.increment().succeeded();
    }

    /** Makes the threads of this process wait for each other here, instead of at the server. */
    private static Callable<Boolean> behind(Semaphore local, Callable<Boolean> operation) {
        return () -> {
            local.acquire();
            try {
                return operation.call();
            } finally {
                local.release();
            }
        };
    }

    private static Callable<Boolean> cycle(InterProcessLock mutex) {
        return () -> {
            mutex.acquire();
            mutex.release();
            return true;
        };
    }

    /** Repeats the operation and returns the times of those that succeeded, in nanoseconds. */
    private static long[] laps(Callable<Boolean> operation, double seconds) throws Exception {
        long end = System.nanoTime() + (long) (seconds * 1e9);
        LongStream.Builder times = LongStream.builder();
        for (long start = System.nanoTime(); start < end; start = System.nanoTime()) {
            if (operation.call()) {
                times.add(System.nanoTime() - start);
            }
        }
        return times.build().toArray();
    }

    private static String score(List<long[]> laps, double took) {
        long[] times = laps.stream().flatMapToLong(Arrays::stream).sorted().toArray();
        int fewest = laps.stream().mapToInt(member -> member.length).min().orElse(0);
        int most = laps.stream().mapToInt(member -> member.length).max().orElse(0);
        return String.format(java.util.Locale.ROOT, "done %d %.6f %.1f %.1f %d %d",
                times.length, took, quantile(times, 0.5), quantile(times, 0.99), fewest, most);
    }

    private static double quantile(long[] sorted, double q) {
        return sorted.length == 0 ? 0 : sorted[Math.min((int) (sorted.length * q), sorted.length - 1)] / 1e3;
    }
}

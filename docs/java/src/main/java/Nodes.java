import static java.util.concurrent.TimeUnit.SECONDS;

import admit.v1.AdmissionServiceGrpc;
import admit.v1.AdmissionServiceGrpc.AdmissionServiceBlockingStub;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Status.Code;
import io.grpc.StatusRuntimeException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Function;

/** Sends one thread's calls to a cluster, and moves to the next node when a call fails. */
final class Nodes {
  private static final Set<Code> RETRYABLE =
      Set.of(Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED, Code.RESOURCE_EXHAUSTED);

  private final List<ManagedChannel> channels = new ArrayList<>();
  private int current;

  /** Takes addresses separated by commas. */
  Nodes(String addresses) {
    for (var address : addresses.split(",")) {
      channels.add(Grpc.newChannelBuilder(address, InsecureChannelCredentials.create())
          .keepAliveTime(15, SECONDS).keepAliveTimeout(5, SECONDS).build());
    }
  }

  /** Retries a call until a node responds, so the call must be safe to repeat. */
  <T> T call(int timeoutSeconds, Function<AdmissionServiceBlockingStub, T> rpc)
      throws InterruptedException {
    for (int attempt = 1; ; attempt++) {
      var channel = channels.get(current);
      try {
        return rpc.apply(
            AdmissionServiceGrpc.newBlockingStub(channel).withDeadlineAfter(timeoutSeconds, SECONDS));
      } catch (StatusRuntimeException e) {
        if (!RETRYABLE.contains(e.getStatus().getCode())) {
          throw e;
        }
        if (attempt == 1) {
          System.err.println("retrying: " + e.getMessage());
        }
      }
      // gRPC's reconnect backoff grows to two minutes, and a permit would expire meanwhile.
      channel.resetConnectBackoff();
      current = (current + 1) % channels.size();
      Thread.sleep(ThreadLocalRandom.current().nextLong(100, 300));
    }
  }
}

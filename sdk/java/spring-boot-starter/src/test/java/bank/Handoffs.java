package bank;

import assent.AssentClient;
import assent.RepeatableSignal;
import assent.Workflow;
import assent.handler.Call;
import assent.spring.BranchHandler;
import java.time.Duration;
import java.util.List;
import org.springframework.stereotype.Component;

/** Handlers that hand work to other transactions. */
@Component
class Handoffs {
  static final Workflow<String, Void> CART = new Workflow<>("cart", String.class, Void.class);
  static final RepeatableSignal<String> ITEM = RepeatableSignal.of("add", String.class);

  private final AssentClient assent;

  Handoffs(AssentClient assent) {
    this.assent = assent;
  }

  /** The branch id names what it starts. It fails after the start if it gets more than 50 cents. */
  @BranchHandler("/start")
  void start(Start start, Call call) {
    switch (call.branchId()) {
      case "items" -> addUnsentItems(call, start);
      default ->
          assent
              .saga(call.deriveGid("payout"))
              .add(start.url(), start.url(), new Steps.Move(start.account(), 5))
              .run(Duration.ofMinutes(1));
    }
    if (start.cents() > 50) {
      throw new IllegalStateException("broken");
    }
  }

  /** The failing attempt sends the first two rows, and its retry the last two. */
  private void addUnsentItems(Call call, Start start) {
    for (String row : start.cents() > 50 ? List.of("7701", "7702") : List.of("7702", "7703")) {
      assent
          .workflow(CART, call.gid())
          .callback(start.url())
          .signalWithStart("ann", ITEM, "lamp", row);
    }
  }

  record Start(String account, long cents, String url) {}
}

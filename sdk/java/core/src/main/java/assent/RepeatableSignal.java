package assent;

import assent.internal.Checks;
import assent.internal.StableIds;

/**
 * Declares a signal that can arrive many times. Each is sent with an id, and counts once for it.
 * Take the id from the item or the event, so that it differs for each signal and is the same in
 * every retry.
 *
 * @param <T> the type of its data
 */
public final class RepeatableSignal<T> {
  final Signal<T> signal;
  private final boolean areIdsStable;

  private RepeatableSignal(Signal<T> signal, boolean areIdsStable) {
    this.signal = signal;
    this.areIdsStable = areIdsStable;
  }

  /** Its name must be that of a repeatable signal in the workers' definition. */
  public static <T> RepeatableSignal<T> of(String name, Class<T> type) {
    return new RepeatableSignal<>(new Signal<>(name, type, true), false);
  }

  /** Tells several signals of one kind apart, such as the items of two lists. */
  public RepeatableSignal<T> withKey(String key) {
    return new RepeatableSignal<>(signal.withKey(key), areIdsStable);
  }

  /**
   * Says that every attempt of the surrounding handler gives the same ids, such as those of
   * existing rows. Without it, a handler can use an id only if its numbers come from the call.
   */
  public RepeatableSignal<T> stableIds() {
    return new RepeatableSignal<>(signal, true);
  }

  String checked(String id) {
    Checks.text(id, "id");
    if (!areIdsStable) {
      StableIds.checkSignalId(id);
    }
    return id;
  }
}

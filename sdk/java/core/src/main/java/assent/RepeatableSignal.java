package assent;

/**
 * Declares a signal that can arrive many times. Each is sent with an id, and counts once for it.
 * Take the id from the item or the event, so that it differs for each signal and is the same in
 * every retry.
 *
 * @param <T> the type of its data
 */
public final class RepeatableSignal<T> {
  final Signal<T> signal;

  private RepeatableSignal(Signal<T> signal) {
    this.signal = signal;
  }

  /** Its name must be that of a repeatable signal in the workers' definition. */
  public static <T> RepeatableSignal<T> of(String name, Class<T> type) {
    return new RepeatableSignal<>(new Signal<>(name, type));
  }

  /** Tells several signals of one kind apart, such as the items of two lists. */
  public RepeatableSignal<T> withKey(String key) {
    return new RepeatableSignal<>(signal.withKey(key));
  }
}

package assent;

/**
 * The result of {@link Message#sendOnCommit}.
 *
 * @param isRepeat whether an earlier transaction has committed with this id, so that the function
 *     did not run
 * @param value what the function has returned, or null in a repeat
 */
public record Sent<T>(boolean isRepeat, T value) {}

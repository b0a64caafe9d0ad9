// The proposals and reads that wait at one simulated node (raft-host.ts).

export type ProposalFate = 'committed' | 'lost' | 'unknown';

interface Proposal {
  readonly term: number;
  readonly done: (fate: ProposalFate) => void;
}

export class PendingRequests {
  /** By log index. */
  readonly #proposals = new Map<number, Proposal>();
  readonly #reads = new Map<number, (index: number | undefined) => void>();
  #nextReadId = 1;

  addProposal(index: number, term: number, done: Proposal['done']): void {
    this.#proposals.get(index)?.done('lost');
    this.#proposals.set(index, { term, done });
  }

  /** Returns the id of the read. */
  addRead(done: (index: number | undefined) => void): number {
    const readId = this.#nextReadId++;
    this.#reads.set(readId, done);
    return readId;
  }

  /** The entry at `index` was applied, and has this term. */
  settleProposal(index: number, term: number): void {
    const proposal = this.#proposals.get(index);
    this.#proposals.delete(index);
    proposal?.done(proposal.term === term ? 'committed' : 'lost');
  }

  settleReads(readIds: readonly number[], index: number | undefined): void {
    for (const readId of readIds) {
      const done = this.#reads.get(readId);
      this.#reads.delete(readId);
      done?.(index);
    }
  }

  /** A snapshot does not say which entries it was made of. */
  abandonProposalsUpTo(lastIndex: number): void {
    for (const [index, proposal] of [...this.#proposals]) {
      if (index <= lastIndex) {
        this.#proposals.delete(index);
        proposal.done('unknown');
      }
    }
  }

  abandonAll(): void {
    this.abandonProposalsUpTo(Number.POSITIVE_INFINITY);
    this.#reads.clear();
  }
}

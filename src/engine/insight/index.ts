// The door of what operators can learn about transactions, from the state of any node.

export { searchTransactions } from './search.ts';

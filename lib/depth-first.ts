export interface Search<T> {
  /** The reached nodes in post-order: each after its successors. The order within a cycle is undefined. */
  readonly order: readonly T[];
  /** The first cycle that was found: each node leads to the next, and the last to the first. */
  readonly cycle: readonly T[] | undefined;
}

/** Searches a graph from `roots`, in linear time and without recursion, so a path may have any length. */
export function depthFirst<T>(roots: Iterable<T>, next: (node: T) => Iterable<T>): Search<T> {
  const done = new Set<T>();
  const open = new Set<T>();
  const path: { readonly node: T; readonly rest: Iterator<T> }[] = [];
  let cycle: readonly T[] | undefined;
  const enter = (node: T): void => {
    if (done.has(node)) return;
    if (open.has(node)) cycle ??= [...open].slice([...open].indexOf(node));
    else path.push({ node, rest: next(node)[Symbol.iterator]() });
    open.add(node);
  };
  for (const root of roots) {
    enter(root);
    for (let last = path.at(-1); last; last = path.at(-1)) {
      const step = last.rest.next();
      if (!step.done) {
        enter(step.value);
        continue;
      }
      path.pop();
      open.delete(last.node);
      done.add(last.node);
    }
  }
  return { order: [...done], cycle };
}

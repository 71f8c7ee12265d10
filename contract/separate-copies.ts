/** Why `heir` may not take over from `former`, whose replicas have their own copies of `source` on `nodes`. */
export function separateCopiesText(
  { former, heir, source }: Readonly<Record<"former" | "heir" | "source", string>>,
  nodes: Iterable<string>,
): string {
  return (
    `the replicas of ${former} have separate copies of ${source} on ${[...nodes].join(", ")}, and ${heir} would get only one of them, ` +
    `so nothing was deployed: deploy it as ${former}, and join the copies as "swarm doctor" then advises`
  );
}

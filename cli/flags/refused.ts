import { Option } from "commander";

/** A flag of Compose that has no meaning in a swarm. It is known only so that its refusal can give the reason. */
export class RefusedOption extends Option {
  /** Follows "FLAG is not supported:". */
  readonly reason: string;

  /** @param flags as commander spells them, such as `-t, --timeout <seconds>` */
  constructor(flags: string, reason: string) {
    super(flags);
    this.reason = reason;
    this.hideHelp();
  }
}

/** @param reasons by the flags */
export function refusedFlags(reasons: Readonly<Record<string, string>>): readonly Option[] {
  return Object.entries(reasons).map(([flags, reason]) => new RefusedOption(flags, reason));
}

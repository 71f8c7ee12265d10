/** The flags of contract/options/table.ts, and the labels that they set. */
import { Option, type Command } from "commander";
import type { Labels } from "../../contract/api/base-types.ts";
import { invalid } from "../../lib/errors.ts";
import { isSkepLabel } from "../../contract/options/labels.ts";
import { SERVICE_OPTIONS, type OptionTable } from "../../contract/options/table.ts";
import { formatDuration } from "../../lib/units.ts";
import { boolFlag, choiceFlag, durationFlag, listFlag, textFlag, uintFlag } from "./option.ts";
import { entriesOf } from "../../contract/api/host-access.ts";
import { SECRET_ENV_LABEL, TEAM_LABEL } from "../../contract/api/labels.ts";
import { editPairs } from "../spec/edit.ts";

type FlagValues = Readonly<Record<string, string | number | boolean | readonly string[]>>;

const FLAG_KINDS = {
  string: textFlag,
  list: listFlag,
  bool: boolFlag,
  uint: uintFlag,
  duration: durationFlag,
  grace: (name: string, help: string): Option => textFlag(name, help, "duration"),
};

export function addOptionFlags(command: Command, table: OptionTable): void {
  for (const { flag, help, type, createOnly } of Object.values(table)) {
    if (!flag || (createOnly && command.name() !== "create")) continue;
    if (typeof type.kind === "string") command.addOption(FLAG_KINDS[type.kind](flag, help));
    else command.addOption(choiceFlag(flag, `${help} (${type.kind.join(", ")})`, type.kind));
  }
}

/** The labels for the flags that were given. An empty value clears the option. */
export function optionLabels(table: OptionTable, flags: object): Labels {
  const labels: Record<string, string> = {};
  for (const [label, { flag, type, needs, explicitRemoval }] of Object.entries(table)) {
    if (needs && labels[needs] === "" && !explicitRemoval) labels[label] = "";
    const value = flag && (flags as FlagValues)[new Option(`--${flag}`).attributeName()];
    if (value === undefined) continue;
    // For a service, 0 can clear an option. For the swarm, 0 is sent as it is, because `init --force-new-cluster` keeps
    // the old value of an empty label.
    const isDefault = value === 0 && table === SERVICE_OPTIONS && !type.parse("0");
    if (value === false || isDefault) labels[label] = "";
    else if (typeof value === "object") labels[label] = value.filter(Boolean).join(",");
    else labels[label] = type.kind === "duration" ? formatDuration(Number(value)) : String(value);
  }
  return labels;
}

/** A service's labels, with the options that `flags` set and without those that they clear. */
export function withServiceOptions(labels: Labels | null | undefined, flags: object): Labels {
  const options = optionLabels(SERVICE_OPTIONS, flags);
  const {
    label: given = [],
    labelAdd = [],
    envRm = [],
  } = flags as Record<string, readonly string[]>;
  for (const text of [...given, ...labelAdd]) {
    const [name = ""] = text.split("=");
    if (Object.hasOwn(options, name) && text !== `${name}=${options[name]}`)
      throw invalid(`the label ${text} contradicts a flag: give only one of them`);
  }
  // The label with the secret variables is edited entry by entry, like the other environment variables.
  const added = options[SECRET_ENV_LABEL];
  const kept = added === "" ? [] : entriesOf(labels?.[SECRET_ENV_LABEL]);
  const variables = editPairs(kept, entriesOf(added), envRm).join(",");
  const all = Object.entries({ ...labels, ...options, [SECRET_ENV_LABEL]: variables });
  return Object.fromEntries(
    all.filter(([label, text]) => text !== "" || !isSkepLabel(label) || label === TEAM_LABEL),
  );
}

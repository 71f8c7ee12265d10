/** A service's `skep.` labels in words. */
import type { Service } from "../../contract/api/service-types.ts";
import { HTTPS_LABEL } from "../../contract/sites/site-option.ts";

type Labels = Service["Spec"]["Labels"];

/** For the labels whose own words would mislead. */
const NAMES: Readonly<Record<string, string>> = {
  "skep.compose": "Compose mode",
  "skep.backup.none": "Needs no backups",
  "skep.backup.stop": "Stops for backups",
  "skep.backup.pause": "Pauses for backups",
  "skep.files-of": "Shares the files of",
  "skep.detached-run-of": "One-off run of",
  "skep.detached-run-rm": "Removed when it ends",
  "skep.secret-env": "Variables from secrets",
};

/** Lists of containers and hooks are only named, because they contain variables. */
function settingText(label: string, value: string): string {
  const words = label.slice("skep.".length).replaceAll(/[.-]/g, " ");
  const name = NAMES[label] ?? words.charAt(0).toUpperCase() + words.slice(1);
  if (value === "true" || value.startsWith("[")) return name;
  return `${name}: ${value === "false" ? "no" : value}`;
}

/** All settings except those for sites (domains of the swarm's proxy): `Backup schedule: 0 3 * * *`. */
export function optionTexts(labels: Labels): readonly string[] {
  return Object.entries(labels ?? {})
    .filter(([label]) => label.startsWith("skep.") && !label.startsWith(HTTPS_LABEL))
    .map(([label, value]) => settingText(label, value));
}

/** Those for sites: `shop.example.com to port 8000`, `www: redirect`. */
export function siteTexts(labels: Labels): readonly string[] {
  return Object.entries(labels ?? {}).flatMap(([label, value]) => {
    if (label === HTTPS_LABEL)
      return value.split(",").map((site) => site.replace(":", " to port "));
    return label.startsWith(HTTPS_LABEL) ? `${label.slice(HTTPS_LABEL.length + 1)}: ${value}` : [];
  });
}

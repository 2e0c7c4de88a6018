// Values as people read and type them.

const UNITS = ["B", "KiB", "MiB", "GiB", "TiB"], MIB = 2 ** 20, GIB = 2 ** 30;

function scale(bytes: number) {
  let unit = 0;
  while (bytes / 1024 ** unit >= 1023.95 && unit < UNITS.length - 1) unit++;
  return unit;
}

const inUnit = (bytes: number, unit: number) => String(Number((bytes / 1024 ** unit).toFixed(unit > 0 && bytes / 1024 ** unit < 10 ? 1 : 0)));

export const size = (bytes: number) => `${inUnit(bytes, scale(bytes))} ${UNITS[scale(bytes)]}`;

/** A part of a whole, such as "1.5 of 64 GiB". A small part has its own unit, because it would be rounded to nothing. */
export function sizeOf(part: number, whole: number) {
  const isSmall = part > 0 && scale(part) < scale(whole);
  return `${isSmall ? size(part) : inUnit(part, scale(whole))} of ${size(whole)}`;
}

export const percent = (part: number, whole: number) => whole > 0 ? Math.min(100, Math.round(100 * part / whole)) : 0;

export const count = (number: number, noun: string) => `${number} ${noun}${number === 1 ? "" : "s"}`;

export const capitalized = (text: string) => text.charAt(0).toUpperCase() + text.slice(1);

/** A size as the user would type it into a field whose unit is GiB. */
export const sizeText = (bytes: number) => bytes % GIB === 0 || bytes % MIB !== 0 ? String(bytes / GIB) : `${bytes / MIB}M`;

/** Reads "4", "1,5", "512M" or "4 GiB". A bare number is GiB. Undefined for other text. */
export function parseSize(text: string) {
  const [, number, unit] = /^(\d*[.,]?\d+) *(?:([KMGT])(?:i?B|i)?)?$/i.exec(text.trim()) ?? [];
  return number ? Math.round(Number(number.replace(",", ".")) * 1024 ** (1 + "KMGT".indexOf(unit?.toUpperCase() ?? "G"))) : undefined;
}

/** The time since a moment. */
export const age = (time: string | Date) => duration(Date.now() - new Date(time).getTime());

/** A text such as "6 min" or "12 days". */
export function duration(milliseconds: number) {
  const seconds = Math.max(0, milliseconds / 1000);
  return seconds < 120 ? `${Math.floor(seconds)} s`
    : seconds < 7200 ? `${Math.floor(seconds / 60)} min`
      : seconds < 172_800 ? `${Math.floor(seconds / 3600)} h` : `${Math.floor(seconds / 86_400)} days`;
}

const timeOfDay = new Intl.DateTimeFormat("en", { hourCycle: "h23", hour: "2-digit", minute: "2-digit" });
const dayOfYear = new Intl.DateTimeFormat("en", { month: "short", day: "numeric" });

export const clock = (time: string | number | Date) => timeOfDay.format(new Date(time));

/** A moment, such as "Today 02:00" or "Dec 22 02:00". */
export function moment(time: string | number | Date) {
  const date = new Date(time), days = Math.round((new Date(date).setHours(0, 0, 0, 0) - new Date().setHours(0, 0, 0, 0)) / 86_400_000);
  const year = date.getFullYear() === new Date().getFullYear() ? "" : `, ${date.getFullYear()}`;
  return `${["Yesterday", "Today", "Tomorrow"][days + 1] ?? dayOfYear.format(date) + year} ${clock(date)}`;
}

/** The same within a sentence. */
export const momentInText = (time: string) => moment(time).replace(/^(Yesterday|Today|Tomorrow)/, day => day.toLowerCase());

/** The time zone of the browser. The web UI shows all times in it. */
export const ownZone = timeOfDay.resolvedOptions().timeZone;

/** Converts the times in a text of the daemon, which are in UTC. A time without a date is a recent one. */
export function inOwnZone(text: string) {
  return text.replace(/\b(?:(\d{4}-\d\d-\d\d) )?(\d\d:\d\d)(?::\d\d)?(?: UTC|Z)\b/g, (found, day: string | undefined, time: string) => {
    const utc = `${day ?? new Date().toISOString().slice(0, 10)}T${time}Z`;
    return Number.isNaN(Date.parse(utc)) ? found : day ? momentInText(utc) : clock(utc);
  });
}

/** Splits a list that is separated by commas or white space. */
export const words = (text: string) => text.split(/[\s,]+/).filter(Boolean);

/** Joins names as in a sentence, and shortens a long list. */
export const listOf = (names: string[], most = 5) =>
  new Intl.ListFormat("en-GB").format(names.length > most ? [...names.slice(0, most), `${names.length - most} more`] : names);

/** Writes a command so that a shell reads each argument as one word. */
export const command = (...parts: (string | false | undefined)[]) =>
  parts.flatMap(part => part ? /^[\w@%+=:,./-]+$/.test(part) ? part : `'${part.replaceAll("'", "'\\''")}'` : []).join(" ");

const collator = new Intl.Collator("en", { numeric: true });

export const compare = (a: string | number, b: string | number) => typeof a === "number" && typeof b === "number" ? a - b : collator.compare(`${a}`, `${b}`);

/** A date more than 5 minutes ahead comes from a wrong clock, and has no age. */
export const isFuture = (time: string) => Date.parse(time) - Date.now() > 300_000;

export const ago = (time: string) => isFuture(time) ? "dated in the future" : `${age(time)} ago`;

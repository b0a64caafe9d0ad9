// Finds the cron expressions and time zones that people or other schedulers read differently from
// Assent. Only a new expression or zone is checked, so a stored schedule keeps its meaning. Pure.

/**
 * The IANA zone names that have three letters. Node.js also accepts other abbreviations, such as
 * BST, which it reads as Dhaka.
 */
const SHORT_ZONES = /^(?:UTC|UCT|GMT|CET|EET|MET|WET|EST|MST|HST|PRC|ROC|ROK)$/i;
const FIELD_MAXIMA = [59, 23, 31, 12, 6];

function fieldsOf(cron: string): readonly string[] {
  return cron.trim().split(/\s+/);
}

/** Rewrites `@midnight` and steps such as `0/5` in the forms that every node can read. */
export function standardCron(cron: string): string {
  if (cron === '@midnight') return '@daily';
  const fields = fieldsOf(cron);
  const ranged = fields.map((field, at) =>
    field.replace(/(?<=^|,)(\d+)\//g, `$1-${FIELD_MAXIMA[at]}/`),
  );
  return fields.length === 5 && ranged.join() !== fields.join() ? ranged.join(' ') : cron;
}

function hasBothDays(cron: string): boolean {
  const [, , day = '*', , weekday = '*'] = fieldsOf(cron);
  return !/^[*?]$/.test(day) && !/^[*?]$|^\+/.test(weekday);
}

export function ambiguityOfCron(cron: string): string | undefined {
  const [, , day = '*', , weekday = '*'] = fieldsOf(cron);
  const subject = `cron ${JSON.stringify(cron)} is ambiguous`;
  const isEveryDay = day === '*/1' && weekday === '*/1';
  if (hasBothDays(cron) && /[*?]/.test(day + weekday) && !isEveryDay)
    return `${subject}: with a step such as */1 in one of its two fields for days, some schedulers need both to match, and others either. Write a plain * for the field that does not matter`;
  if (day === '?' && /(?:^|[,-])\d/.test(weekday))
    return `${subject}: the weekday 1 is Sunday in Quartz and AWS, which use ?, and Monday here. Write weekdays as names, such as FRI`;
  return undefined;
}

export function ambiguityOfZone(timeZone: string): string | undefined {
  if (!/^[a-z]{3}$/i.test(timeZone) || SHORT_ZONES.test(timeZone)) return undefined;
  return `timeZone ${JSON.stringify(timeZone)} is ambiguous, because countries share abbreviations. Use an IANA name such as Europe/London, America/Chicago or Asia/Shanghai`;
}

/** Warns of expressions and zones whose meaning is unambiguous, but often surprises people. */
export function warningsOfTimes(cron: string, timeZone: string): readonly string[] {
  const [, sign, hours] = /^Etc\/GMT([+-])([1-9]\d?)$/i.exec(timeZone) ?? [];
  return [
    hasBothDays(cron) &&
      `"${cron}" runs on every day that matches either its day of the month or its day of the week.`,
    /^(?:[EM]ST$|[+-])/i.test(timeZone) &&
      `The zone ${timeZone} has no daylight saving. To follow local time, use a name such as America/New_York.`,
    hours !== undefined &&
      `The zone ${timeZone} is UTC${sign === '+' ? '-' : '+'}${hours}, with the opposite sign.`,
  ].filter((warning) => warning !== false);
}

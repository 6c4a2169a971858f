export function propertySeed(): number;

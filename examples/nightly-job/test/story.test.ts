import { expectStory } from '@lockd/example-support/story';

expectStory(new URL('../main.ts', import.meta.url), undefined, ['LOCKD_LOST', 'LOCKD_SCHEDULE_REPEATED']);

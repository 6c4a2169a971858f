import { expectStory } from '@lockd/example-support/story';

expectStory(new URL('../main.ts', import.meta.url), undefined, ['LOCKD_UNHANDLED_ERROR']);

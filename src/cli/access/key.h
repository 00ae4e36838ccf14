/* key.h - makes the key that the brokers of a cluster share. */
#ifndef CLI_ACCESS_KEY_H
#define CLI_ACCESS_KEY_H

enum { KEY_BYTES = 32, KEY_LINE_BYTES = 2 * KEY_BYTES + 2 };

/* Writes a random key in hex, a newline and a zero byte.  On failure, it prints the reason. */
bool key_make(char line[KEY_LINE_BYTES]);

#endif

/* Ethernet.h - stands in for the Arduino library of this name, of which Debian has no package:
 * its calls as examples/lamp uses them, so that the sketch can be compiled. */
#pragma once
#include <Client.h>

struct EthernetClient : Client {
    int connect(IPAddress, uint16_t) { return 0; }
    int connect(const char *, uint16_t) { return 0; }
    size_t write(uint8_t) { return 0; }
    size_t write(const uint8_t *, size_t) { return 0; }
    int available() { return 0; }
    int read() { return -1; }
    int read(uint8_t *, size_t) { return -1; }
    int peek() { return -1; }
    void flush() {}
    void stop() {}
    uint8_t connected() { return 0; }
    operator bool() { return false; }
};

static struct {
    int begin(uint8_t *) { return 0; }
} Ethernet;

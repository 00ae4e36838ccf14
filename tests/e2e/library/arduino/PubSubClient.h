/* PubSubClient.h - stands in for the Arduino library of this name, of which Debian has no package:
 * its calls as examples/lamp uses them, so that the sketch can be compiled. */
#pragma once
#include <Client.h>

class PubSubClient
{
    void (*on_message)(char *, uint8_t *, unsigned int);

  public:
    explicit PubSubClient(Client &) : on_message(nullptr) {}
    PubSubClient &setServer(const char *, uint16_t) { return *this; }
    PubSubClient &setCallback(void (*callback)(char *, uint8_t *, unsigned int))
    {
        on_message = callback;
        return *this;
    }
    boolean connect(const char *, const char *, const char *, const char *, uint8_t, boolean, const char *) { return true; }
    boolean publish(const char *, const char *, boolean) { return true; }
    boolean subscribe(const char *, uint8_t) { return true; }
    boolean connected() { return false; }
    boolean loop()
    {
        char topic[] = "";
        on_message(topic, nullptr, 0);
        return true;
    }
};

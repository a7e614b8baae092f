// A network cable with a fixed delay, for kernels without netem: delay NEAR FAR MILLISECONDS
//
// The program creates two TAP devices, prints an empty line, and then forwards frames in both directions.

#define _GNU_SOURCE
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

enum { FRAME_BYTES = 1536, CAPACITY = 8192 };

struct frame {
    int64_t due_ms;
    int device;
    ssize_t length;
    char bytes[FRAME_BYTES];
};

// All frames have the same delay, so they leave in the order of their arrival.
static struct frame queue[CAPACITY];
static size_t received_count;
static size_t sent_count;

static int64_t now_ms(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

static int create_device(const char *name) {
    struct ifreq request = {.ifr_flags = IFF_TAP | IFF_NO_PI};
    snprintf(request.ifr_name, IFNAMSIZ, "%s", name);
    int device = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
    if (device < 0 || ioctl(device, TUNSETIFF, &request) < 0) {
        perror(name);
        exit(1);
    }
    return device;
}

static void receive(int from, int to, int delay_ms) {
    while (received_count - sent_count < CAPACITY) {
        struct frame *frame = &queue[received_count % CAPACITY];
        frame->length = read(from, frame->bytes, FRAME_BYTES);
        if (frame->length <= 0) {
            return;
        }
        frame->device = to;
        frame->due_ms = now_ms() + delay_ms;
        received_count++;
    }
}

// Sends the frames that are due. Returns the time until the next one, or -1 if the queue is empty.
static int send_due(void) {
    for (; sent_count < received_count; sent_count++) {
        struct frame *frame = &queue[sent_count % CAPACITY];
        int64_t wait_ms = frame->due_ms - now_ms();
        if (wait_ms > 0) {
            return wait_ms;
        }
        if (write(frame->device, frame->bytes, frame->length) < 0) {
            // A device that is down loses the frame.
            continue;
        }
    }
    return -1;
}

int main(int count, char **arguments) {
    if (count != 4) {
        fputs("usage: delay NEAR FAR MILLISECONDS\n", stderr);
        return 2;
    }
    int near = create_device(arguments[1]);
    int far = create_device(arguments[2]);
    int delay_ms = atoi(arguments[3]);
    puts("");
    fflush(stdout);
    struct pollfd devices[] = {{.fd = near, .events = POLLIN}, {.fd = far, .events = POLLIN}};
    for (;;) {
        poll(devices, 2, send_due());
        receive(near, far, delay_ms);
        receive(far, near, delay_ms);
    }
}

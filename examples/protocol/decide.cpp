// Ask a running node for a meeting point, over its control socket: see docs/socket.md.
//
//     g++ -std=c++17 -o decide examples/protocol/decide.cpp
//     ./decide robot/control.sock 12 4.5 30
//
// It prints the node's reply, one line of JSON. Read that with the JSON library of your choice.

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <iomanip>
#include <iostream>
#include <sstream>
#include <stdexcept>
#include <string>
#include <system_error>

// One connection carries one command. Closing it ends the wait, but not the decision.
class Connection {
public:
    Connection() : socket_(check(::socket(AF_UNIX, SOCK_STREAM, 0), "socket")) {}
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;
    ~Connection() { ::close(socket_); }

    void open(const std::string& path) {
        sockaddr_un address{};
        address.sun_family = AF_UNIX;
        if (path.size() >= sizeof address.sun_path) {
            throw std::runtime_error(path + ": too long for a socket; use a relative path");
        }
        path.copy(address.sun_path, path.size());
        check(::connect(socket_, reinterpret_cast<sockaddr*>(&address), sizeof address), path);
    }

    void write_line(std::string line) {
        line += '\n';
        while (!line.empty()) {
            line.erase(0, check(::send(socket_, line.data(), line.size(), MSG_NOSIGNAL), "send"));
        }
    }

    std::string read_line() {
        std::string line;
        for (char letter; check(::recv(socket_, &letter, 1, 0), "recv") == 1; line += letter) {
            if (letter == '\n') return line;
        }
        throw std::runtime_error("the node has stopped");
    }

private:
    template <typename Result>
    static Result check(Result result, const std::string& what) {
        if (result < 0) throw std::system_error(errno, std::generic_category(), what);
        return result;
    }

    int socket_;
};

int main(int argc, char** argv) try {
    if (argc != 5) throw std::runtime_error("usage: decide SOCKET X Y Z");
    std::ostringstream command;
    command << std::setprecision(17) << R"({"decide": {"resource": "meet", "kind": "point", )"
            << R"("evidence": [)" << std::stod(argv[2]) << ", " << std::stod(argv[3]) << ", "
            << std::stod(argv[4]) << "]}}";

    Connection node;
    node.open(argv[1]);
    node.write_line(command.str());
    const std::string reply = node.read_line();
    std::cout << reply << '\n';
    return reply.rfind(R"({"error")", 0) == 0 ? 2 : 0;
} catch (const std::exception& error) {
    std::cerr << "decide: " << error.what() << '\n';
    return 2;
}

// A ROS 2 program on Fast DDS, for test_discovery.py: fast_dds_peer SETTING TOPIC MESSAGE NEEDLE
// It repeats a TFMessage, given in hexadecimal, on TOPIC. It prints the first message of /tf that
// contains NEEDLE, and ends. Shared memory stays off, as it would bypass network namespaces.

#include <chrono>
#include <cstdio>
#include <cstring>
#include <string>
#include <thread>

#include <fastdds/dds/domain/DomainParticipant.hpp>
#include <fastdds/dds/domain/DomainParticipantFactory.hpp>
#include <fastdds/dds/publisher/DataWriter.hpp>
#include <fastdds/dds/publisher/Publisher.hpp>
#include <fastdds/dds/subscriber/DataReader.hpp>
#include <fastdds/dds/subscriber/SampleInfo.hpp>
#include <fastdds/dds/subscriber/Subscriber.hpp>
#include <fastdds/rtps/transport/UDPv4TransportDescriptor.h>
#include <fastrtps/utils/IPLocator.h>

using namespace eprosima::fastdds::dds;
namespace rtps = eprosima::fastrtps::rtps;

// Carries the bytes of a message, which the test encodes and decodes.
struct Bytes : TopicDataType {
  Bytes() {
    setName("tf2_msgs::msg::dds_::TFMessage_");
    m_typeSize = 65536;
    m_isGetKeyDefined = false;
  }
  static std::string& text(void* data) { return *static_cast<std::string*>(data); }
  bool serialize(void* data, rtps::SerializedPayload_t* payload) override {
    payload->length = text(data).copy(reinterpret_cast<char*>(payload->data), payload->max_size);
    return true;
  }
  bool deserialize(rtps::SerializedPayload_t* payload, void* data) override {
    text(data).assign(reinterpret_cast<char*>(payload->data), payload->length);
    return true;
  }
  std::function<uint32_t()> getSerializedSizeProvider(void* data) override {
    return [data] { return text(data).size(); };
  }
  void* createData() override { return new std::string; }
  void deleteData(void* data) override { delete &text(data); }
  bool getKey(void*, rtps::InstanceHandle_t*, bool) override { return false; }
};

DomainParticipantQos configure(const std::string& setting) {
  DomainParticipantQos qos;
  auto udp = std::make_shared<eprosima::fastdds::rtps::UDPv4TransportDescriptor>();
  if (setting == "localhost-only") udp->interfaceWhiteList = {"127.0.0.1"};
  if (setting == "localhost-range") {
    rtps::Locator_t any, localhost;
    rtps::IPLocator::setIPv4(localhost, "127.0.0.1");
    qos.wire_protocol().builtin.metatrafficUnicastLocatorList.push_back(any);  // so no multicast
    qos.wire_protocol().builtin.initialPeersList.push_back(localhost);
    udp->maxInitialPeersRange = 32;
  }
  qos.transport().use_builtin_transports = false;
  qos.transport().user_transports = {udp};
  return qos;
}

int main(int count, char** words) {
  if (count != 5) return 2;
  auto factory = DomainParticipantFactory::get_instance();
  auto participant = factory->create_participant(0, configure(words[1]));
  TypeSupport type(new Bytes);
  type.register_type(participant);
  auto open = [&](const std::string& topic) {
    return participant->create_topic("rt" + topic, type.get_type_name(), TOPIC_QOS_DEFAULT);
  };
  DataWriterQos writing;
  writing.durability().kind = VOLATILE_DURABILITY_QOS;
  writing.data_sharing().off();
  DataReaderQos reading;  // as tf2's listener
  reading.reliability().kind = RELIABLE_RELIABILITY_QOS;
  reading.history().depth = 100;
  reading.data_sharing().off();
  auto publisher = participant->create_publisher(PUBLISHER_QOS_DEFAULT);
  auto subscriber = participant->create_subscriber(SUBSCRIBER_QOS_DEFAULT);
  auto writer = publisher->create_datawriter(open(words[2]), writing);
  auto reader = subscriber->create_datareader(open("/tf"), reading);

  std::string sent, received, digits = words[3];
  for (size_t at = 0; at < digits.size(); at += 2) sent += std::stoi(digits.substr(at, 2), 0, 16);
  for (SampleInfo info;; std::this_thread::sleep_for(std::chrono::milliseconds(50))) {
    writer->write(&sent);
    while (reader->take_next_sample(&received, &info) == ReturnCode_t::RETCODE_OK) {
      if (!info.valid_data || received.find(words[4]) == std::string::npos) continue;
      for (unsigned char byte : received) std::printf("%02x", byte);
      std::fflush(stdout);
      std::_Exit(0);
    }
  }
}
